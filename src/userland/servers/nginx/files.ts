/** File access for nginx, with defaults for the files that its package installs. */

import { toByteString } from "../../../host/ascii.ts";
import type { Files } from "../../../host/fs/file-system.ts";
import { pathsMatching } from "../../../host/fs/wildcards.ts";
import type { ToolContext } from "../../command/tool.ts";
import type { ConfigFiles } from "./syntax.ts";

const PROXY_PARAMS = `proxy_set_header Host $http_host;
proxy_set_header X-Real-IP $remote_addr;
proxy_set_header X-Forwarded-For $proxy_add_x_forwarded_for;
proxy_set_header X-Forwarded-Proto $scheme;
`;
const MAIN = `# meshwire's default configuration for nginx on a machine.
pid /run/nginx.pid;
include /etc/nginx/modules-enabled/*.conf;
events {}
http {
  error_log /var/log/nginx/error.log;
  access_log /var/log/nginx/access.log;
  default_type application/octet-stream;
  include /etc/nginx/conf.d/*.conf;
  include /etc/nginx/sites-enabled/*;
}
`;

export const PACKAGED: Readonly<Record<string, string>> = {
  "/etc/nginx/nginx.conf": MAIN,
  "/etc/nginx/mime.types": "",
  "/etc/nginx/proxy_params": PROXY_PARAMS,
  "/etc/nginx/fastcgi_params": "",
  "/etc/nginx/fastcgi.conf": "",
  "/etc/nginx/uwsgi_params": "",
  "/etc/nginx/scgi_params": "",
  "/etc/nginx/snippets/snakeoil.conf":
    "ssl_certificate /etc/ssl/certs/ssl-cert-snakeoil.pem; ssl_certificate_key /etc/ssl/private/ssl-cert-snakeoil.key;",
  // Certbot installs this file with the certificate. It only tunes ciphers and sessions.
  "/etc/letsencrypt/options-ssl-nginx.conf": "",
};

const escaped = (text: string): string => text.replace(/[.+^${}()|\\]/g, "\\$&");

/**
 * Returns a view of `files` by absolute path. Files in a machine's home directory are stored without its
 * prefix.
 */
export function configFiles(files: Files, config: string): ConfigFiles {
  const nameIn = (name: string): string => (files.has(name) ? name : name.replace(/^\/root\//, ""));
  const absolutePaths = (): string[] =>
    [...files.keys()].map((name) => (name.startsWith("/") ? name : `/root/${name}`));
  return {
    baseDir: config.replace(/[^/]*$/, ""),
    read: (name) => {
      const text = files.get(nameIn(name));
      return text === undefined ? (PACKAGED[name] ?? null) : toByteString(text);
    },
    isDirectory: (name) => absolutePaths().some((one) => one.startsWith(`${name.replace(/\/$/, "")}/`)),
    mtimeNs: (name) => files.mtimeNs(nameIn(name)),
    glob: (pattern) => {
      const source = escaped(pattern).replaceAll("*", "[^/]*").replaceAll("?", "[^/]");
      const fits = new RegExp(`^${source}$`);
      const below = new RegExp(`^${source}(?=/)`);
      const found = absolutePaths().flatMap((name) => (fits.test(name) ? [name] : (below.exec(name) ?? [])));
      const beside = pattern.startsWith("/root/") ? pathsMatching(files, pattern) : [];
      return [...new Set([...found, ...beside])].filter((name) => !name.endsWith("/")).sort();
    },
  };
}

export const TEMPLATE = /^\/etc\/nginx\/templates\/(.+)\.template$/;

/**
 * Substitutes environment variables in templates, as the official image's entrypoint does
 * (20-envsubst-on-templates.sh).
 */
export function renderTemplates({ files, env = new Map() }: ToolContext): void {
  for (const name of [...files.keys()]) {
    const target = TEMPLATE.exec(name)?.[1];
    if (target === undefined) continue;
    files.set(`/etc/nginx/conf.d/${target}`, substituted(files.get(name)!, env));
  }
}

/** Replaces `$NAME` and `${NAME}` for the variables that are set. */
export const substituted = (text: string, env: ReadonlyMap<string, string>): string =>
  text.replace(/\$(?:\{(\w+)\}|(\w+))/g, (whole, braced, bare) => env.get(braced ?? bare) ?? whole);
