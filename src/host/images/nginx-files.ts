/** Default files of the nginx image: the main configuration, and a server for static files. */

import type { Files } from "../fs/file-system.ts";

const DEFAULT_CONF = "/etc/nginx/conf.d/default.conf";

const MAIN = `# meshwire's default configuration for the nginx image. Put your servers in conf.d.
user nginx;
pid /run/nginx.pid;
error_log /var/log/nginx/error.log notice;
worker_processes auto;
events { worker_connections 1024; }

http {
  # The combined format, followed by X-Forwarded-For.
  log_format main '$remote_addr - $remote_user [$time_local] "$request" $status $body_bytes_sent '
    '"$http_referer" "$http_user_agent" "$http_x_forwarded_for"';
  access_log /var/log/nginx/access.log main;
  keepalive_timeout 65;
  default_type application/octet-stream;
  include /etc/nginx/mime.types;
  include /etc/nginx/conf.d/*.conf;
}
`;

const server = (port: number): string => `# Serves the static files in /usr/share/nginx/html.
server {
  listen ${port};
  server_name localhost;
  error_page 500 502 503 504 /50x.html;
  location = /50x.html { root /usr/share/nginx/html; }
  location / {
    root /usr/share/nginx/html;
    index index.html index.htm;
  }
}
`;

/** The user that the worker processes run as. */
export const NGINX_USER = "nginx:101";

export const nginxFiles = (port: number): ReadonlyMap<string, string> =>
  new Map([
    ["/etc/nginx/nginx.conf", MAIN],
    [DEFAULT_CONF, server(port)],
    ["/usr/share/nginx/html/", ""],
    ["/usr/share/nginx/html/index.html", "<h1>Welcome to nginx!</h1>\n"],
    ["/var/cache/nginx/", ""],
    ["/var/log/nginx/", ""],
  ]);

/** Adds an IPv6 listener to an unchanged default.conf, as the image's entrypoint script does. */
export function enableNginxIpv6(image: ReadonlyMap<string, string> | undefined, files: Files): void {
  const text = image?.get(DEFAULT_CONF);
  if (text !== undefined && files.get(DEFAULT_CONF) === text)
    files.set(DEFAULT_CONF, text.replace(/listen (\d+);/, "$&\n  listen [::]:$1;"));
}
