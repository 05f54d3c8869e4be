/**
 * Popular images of the public registry and their default ports, according to their Dockerfiles and
 * documentation. Each row is `names; ports; command`. A `u` suffix marks a UDP port, and `script | command`
 * separates an entrypoint script from the command.
 */
import type { ImageSpec } from "./image-spec.ts";
import { NGINX_USER, nginxFiles } from "./nginx-files.ts";

const SCRIPT = "docker-entrypoint.sh";

/**
 * Server images. An entrypoint script runs both `docker run redis redis-server --port 7000` and `docker run
 * redis sh`.
 */
const SERVERS = `
httpd; 80; httpd-foreground
traefik; 80; /entrypoint.sh | traefik
caddy; 80 443; caddy run --config /etc/caddy/Caddyfile --adapter caddyfile
nginxinc/nginx-unprivileged; 8080; /${SCRIPT} | nginx -g daemon_off;
nginxdemos/hello; 80; /${SCRIPT} | nginx -g daemon_off;
jwilder/nginx-proxy nginxproxy/nginx-proxy; 80; /app/${SCRIPT} | forego start -r
redis bitnami/redis valkey/valkey; 6379; ${SCRIPT} | redis-server
postgres bitnami/postgresql postgis/postgis timescale/timescaledb; 5432; ${SCRIPT} | postgres
mysql mysql/mysql-server; 3306 33060; ${SCRIPT} | mysqld
mariadb bitnami/mariadb percona; 3306; ${SCRIPT} | mysqld
mongo bitnami/mongodb; 27017; ${SCRIPT} | mongod
mongo-express; 8081; tini -- /${SCRIPT} | mongo-express
memcached bitnami/memcached; 11211; ${SCRIPT} | memcached
rabbitmq; 5672 15672 25672 4369; ${SCRIPT} | rabbitmq-server
elasticsearch docker.elastic.co/elasticsearch/elasticsearch opensearchproject/opensearch; 9200 9300; /usr/local/bin/${SCRIPT} | eswrapper
kibana docker.elastic.co/kibana/kibana opensearchproject/opensearch-dashboards; 5601; /usr/local/bin/kibana-docker
logstash docker.elastic.co/logstash/logstash; 5044 9600; /usr/local/bin/docker-entrypoint
docker.elastic.co/apm/apm-server; 8200; ${SCRIPT} | apm-server -e
docker.elastic.co/beats/filebeat docker.elastic.co/beats/metricbeat; ; ${SCRIPT} | -e
drupal wordpress joomla nextcloud owncloud phpmyadmin phpmyadmin/phpmyadmin matomo mediawiki; 80; ${SCRIPT} | apache2-foreground
ghost; 2368; ${SCRIPT} | node current/index.js
redmine; 3000; /${SCRIPT} | rails server -b 0.0.0.0
gitlab/gitlab-ce gitlab/gitlab-ee; 80 443 22; /assets/wrapper
gitlab/gitlab-runner; ; /usr/bin/dumb-init /entrypoint | run --user=gitlab-runner
gitea/gitea; 3000 22; /usr/bin/entrypoint | /bin/s6-svscan /etc/s6
jenkins/jenkins jenkins; 8080 50000; /usr/bin/tini -- /usr/local/bin/jenkins.sh
sonarqube; 9000; /opt/sonarqube/docker/entrypoint.sh
sonatype/nexus3; 8081; /opt/sonatype/start-nexus-repository-manager.sh
registry; 5000; /entrypoint.sh | /etc/docker/registry/config.yml
joxit/docker-registry-ui; 80; /${SCRIPT} | nginx -g daemon_off;
portainer/portainer portainer/portainer-ce portainer/portainer-ee; 9000 8000 9443; /portainer
portainer/agent; 9001; ./agent
dockersamples/visualizer manomarks/visualizer bretfisher/visualizer; 8080; npm start
swarmpit/swarmpit; 8080; java -jar swarmpit.jar
swarmpit/agent; 8080; ./agent
dockersamples/examplevotingapp_vote eesprit/voting-app-vote; 80; gunicorn app:app -b 0.0.0.0:80
dockersamples/examplevotingapp_result eesprit/voting-app-result; 80; node server.js
dockersamples/examplevotingapp_worker eesprit/voting-app-worker containrrr/watchtower; ; dotnet Worker.dll
tecnativa/docker-socket-proxy; 2375; /${SCRIPT} | haproxy -f /usr/local/etc/haproxy/haproxy.cfg
docker; 2375 2376; ${SCRIPT} | dockerd
consul hashicorp/consul; 8500 8600 8300 8301 8302 8600u 8301u 8302u; ${SCRIPT} | agent -dev -client 0.0.0.0
vault hashicorp/vault; 8200; ${SCRIPT} | server -dev
quay.io/coreos/etcd gcr.io/etcd-development/etcd bitnami/etcd; 2379 2380; /usr/local/bin/etcd
zookeeper bitnami/zookeeper confluentinc/cp-zookeeper; 2181 2888 3888; /${SCRIPT} | zkServer.sh start-foreground
confluentinc/cp-kafka bitnami/kafka wurstmeister/kafka apache/kafka; 9092; /etc/confluent/docker/run
prom/prometheus stefanprodan/swarmprom-prometheus; 9090; /bin/prometheus
prom/alertmanager stefanprodan/swarmprom-alertmanager; 9093 9094; /bin/alertmanager
prom/node-exporter quay.io/prometheus/node-exporter stefanprodan/swarmprom-node-exporter; 9100; /bin/node_exporter
prom/blackbox-exporter; 9115; /bin/blackbox_exporter
prom/pushgateway; 9091; /bin/pushgateway
cloudflare/unsee; 8080; /unsee
grafana/grafana grafana/grafana-oss stefanprodan/swarmprom-grafana; 3000; /run.sh
grafana/loki; 3100; /usr/bin/loki
grafana/promtail; 9080; /usr/bin/promtail
google/cadvisor gcr.io/cadvisor/cadvisor; 8080; /usr/bin/cadvisor -logtostderr
stefanprodan/caddy; 2015; /sbin/tini -- caddy
influxdb; 8086; /entrypoint.sh | influxd
telegraf; 8125u 8092u 8094; /entrypoint.sh | telegraf
graphiteapp/graphite-statsd; 80 2003 2004 8125u; /entrypoint
minio/minio; 9000 9001; /usr/bin/${SCRIPT} | minio server /data
nats; 4222 8222 6222; ${SCRIPT} | nats-server --config nats-server.conf
couchdb; 5984; tini -- /${SCRIPT} | /opt/couchdb/bin/couchdb
couchbase; 8091 8092 11210; /entrypoint.sh | couchbase-server
cassandra; 9042 7000; ${SCRIPT} | cassandra -f
neo4j; 7474 7687; tini -g -- /startup/${SCRIPT} | neo4j
rethinkdb; 8080 28015 29015; rethinkdb --bind all
adminer; 8080; entrypoint.sh | php -S [::]:8080 -t /var/www/html
dpage/pgadmin4; 80 443; /entrypoint.sh
tomcat; 8080; catalina.sh run
jetty; 8080; /${SCRIPT} | java -jar /usr/local/jetty/start.jar
kennethreitz/httpbin mccutchen/go-httpbin; 80; gunicorn -b 0.0.0.0:80 httpbin:app -k gevent
hashicorp/http-echo; 5678; /http-echo
jwilder/whoami; 8000; /app/http
nigelpoulton/tu-demo katacoda/docker-http-server karthequian/helloworld kitematic/hello-world-nginx; 80; /run.sh
nigelpoulton/ddd-book nigelpoulton/pluralsight-docker-ci ehazlett/docker-demo giantswarm/helloworld; 8080; node ./app.js
jpetazzo/httpenv; 8888; /httpenv
adongy/hostname-docker; 3000; node index.js
stefanprodan/podinfo; 9898; ./podinfo
emilevauge/whoami tutum/hello-world dockercloud/hello-world yeasy/simple-web docker/getting-started crccheck/hello-world; 80; /run.sh
training/webapp; 5000; python app.py
traefik/whoamiudp; 8080u; /whoamiudp
gcr.io/google-samples/hello-app; 8080; ./hello-app
praqma/network-multitool wbitt/network-multitool; 80 443; /bin/sh /docker/entrypoint.sh | nginx -g daemon_off;
mailhog/mailhog; 1025 8025; MailHog
eclipse-mosquitto; 1883; /${SCRIPT} | /usr/sbin/mosquitto -c /mosquitto/config/mosquitto.conf
osixia/openldap; 389 636; /container/tool/run
jaegertracing/all-in-one; 16686 14268 14250 6831u 6832u; /go/bin/all-in-one-linux
sentry getsentry/sentry; 9000; /entrypoint.sh | run web
mattermost/mattermost-team-edition; 8065; /entrypoint.sh | mattermost
nodered/node-red; 1880; ./entrypoint.sh
homeassistant/home-assistant; 8123; /init
pihole/pihole; 80 53 53u; /s6-init
coredns/coredns; 53 53u; /coredns
kylemanna/openvpn; 1194u; ovpn_run
fluent/fluentd; 24224 24224u; tini -- /bin/entrypoint.sh | fluentd
fluent/fluent-bit; 2020; /fluent-bit/bin/fluent-bit -c /fluent-bit/etc/fluent-bit.conf
graylog/graylog; 9000 12201 12201u 1514; tini -- /${SCRIPT} | server
odoo; 8069 8072; /entrypoint.sh | odoo
keycloak/keycloak jboss/keycloak quay.io/keycloak/keycloak; 8080 8443; /opt/keycloak/bin/kc.sh
envoyproxy/envoy; 10000; /${SCRIPT} | envoy -c /etc/envoy/envoy.yaml
kong; 8000 8443 8001 8444; /${SCRIPT} | kong docker-start
varnish; 80 8443; /usr/local/bin/docker-varnish-entrypoint | varnishd
openresty/openresty; 80; /usr/local/openresty/bin/openresty -g daemon_off;
wiremock/wiremock; 8080; /docker-entrypoint.sh | java
provectuslabs/kafka-ui; 8080; /bin/sh -c java
osixia/keepalived; ; /container/tool/run
osixia/phpldapadmin; 80 443; /container/tool/run
vaultwarden/server; 80; /start.sh
louislam/uptime-kuma; 3001; /usr/bin/dumb-init -- node server/server.js
n8nio/n8n; 5678; tini -- /${SCRIPT} | n8n
metabase/metabase; 3000; /app/run_metabase.sh
hasura/graphql-engine; 8080; /bin/sh | graphql-engine serve
clickhouse/clickhouse-server; 8123 9000 9009; /entrypoint.sh | clickhouse-server
cockroachdb/cockroach; 26257 8080; /cockroach/cockroach.sh | start-single-node
arangodb; 8529; /entrypoint.sh | arangod
solr; 8983; ${SCRIPT} | solr-foreground
getmeili/meilisearch; 7700; tini -- /bin/sh | /bin/meilisearch
emqx/emqx; 1883 8083 8084 8883 18083; /usr/bin/${SCRIPT} | /opt/emqx/bin/emqx foreground
apache/airflow; 8080; /usr/bin/dumb-init -- /entrypoint | airflow webserver
mher/flower; 5555; celery | flower
netdata/netdata; 19999; /usr/sbin/run.sh
victoriametrics/victoria-metrics; 8428; /victoria-metrics-prod
oliver006/redis_exporter; 9121; /redis_exporter
prom/mysqld-exporter; 9104; /bin/mysqld_exporter
prometheuscommunity/postgres-exporter; 9187; /bin/postgres_exporter
amir20/dozzle; 8080; /dozzle
dockerflow/docker-flow-proxy; 80 443 8080; docker-flow-proxy server
dockerflow/docker-flow-swarm-listener; 8080; docker-flow-swarm-listener
authelia/authelia; 9091; /app/entrypoint.sh
adguard/adguardhome; 53 53u 80 3000; /opt/adguardhome/AdGuardHome
bretfisher/examplevotingapp_vote bretfisher/examplevotingapp_result; 80; ${SCRIPT} | node server.js
bretfisher/examplevotingapp_worker; ; dotnet Worker.dll
abiosoft/caddy; 2015; /bin/parent caddy
rancher/socat-docker; 2375; /start.sh
linuxserver/socket-proxy; 2375; /${SCRIPT} | haproxy
linuxserver/mariadb; 3306; /init
linuxserver/nextcloud linuxserver/heimdall linuxserver/bookstack linuxserver/swag linuxserver/snipe-it; 80 443; /init
linuxserver/code-server; 8443; /init
linuxserver/syncthing syncthing/syncthing; 8384 22000 22000u 21027u; /init
linuxserver/wireguard; 51820u; /init
linuxserver/jackett; 9117; /init
linuxserver/sonarr; 8989; /init
linuxserver/radarr; 7878; /init
linuxserver/prowlarr; 9696; /init
linuxserver/lidarr; 8686; /init
linuxserver/transmission; 9091 51413 51413u; /init
linuxserver/qbittorrent; 8080 6881 6881u; /init
linuxserver/duplicati; 8200; /init
jellyfin/jellyfin linuxserver/jellyfin; 8096 8920; /jellyfin/jellyfin
plexinc/pms-docker linuxserver/plex; 32400; /init
filebrowser/filebrowser; 80; /filebrowser
b4bz/homer; 8080; /bin/sh /entrypoint.sh
ghcr.io/gethomepage/homepage; 3000; ${SCRIPT} | node server.js
corentinth/it-tools excalidraw/excalidraw; 80; /${SCRIPT} | nginx -g daemon_off;
drone/drone; 80 443; /bin/drone-server
drone/agent drone/drone-runner-docker; 3000; /bin/drone-agent
jc21/nginx-proxy-manager; 80 81 443; /init
bitnami/redis-cluster; 6379 16379; /opt/bitnami/scripts/redis-cluster/entrypoint.sh | redis-server
bitnami/redis-sentinel; 26379; /opt/bitnami/scripts/redis-sentinel/entrypoint.sh | redis-sentinel
docker.elastic.co/elasticsearch/elasticsearch-oss; 9200 9300; /usr/local/bin/${SCRIPT} | eswrapper
docker.elastic.co/kibana/kibana-oss; 5601; /usr/local/bin/kibana-docker
docker.elastic.co/logstash/logstash-oss; 5044 9600; /usr/local/bin/docker-entrypoint
gcr.io/google-containers/cadvisor; 8080; /usr/bin/cadvisor -logtostderr
vfarcic/docker-flow-proxy; 80 443 8080; docker-flow-proxy server
vfarcic/docker-flow-swarm-listener; 8080; docker-flow-swarm-listener
apache/nifi; 8443 8080; ../scripts/start.sh
ollama/ollama; 11434; /bin/ollama serve
ghcr.io/open-webui/open-webui; 8080; bash start.sh
ghcr.io/paperless-ngx/paperless-ngx; 8000; /init
photoprism/photoprism; 2342; /scripts/entrypoint.sh | photoprism start
registry.rocket.chat/rocketchat/rocket.chat rocket.chat; 3000; node main.js
quay.io/hedgedoc/hedgedoc; 3000; /usr/local/bin/${SCRIPT} | node app.js
ghcr.io/wg-easy/wg-easy weejewel/wg-easy; 51821 51820u; /usr/bin/dumb-init node server.js
guacamole/guacamole; 8080; /opt/guacamole/bin/start.sh
guacamole/guacd; 4822; /bin/sh -c guacd
atlassian/confluence; 8090 8091; /usr/bin/tini -- /entrypoint.py
atlassian/jira-software atlassian/jira-core; 8080; /usr/bin/tini -- /entrypoint.py
percona/percona-xtradb-cluster; 3306 4444 4567 4568; /entrypoint.sh | mysqld
datadog/agent; 8125u 8126; /bin/entrypoint.sh
thelounge/thelounge ghcr.io/thelounge/thelounge; 9000; ${SCRIPT} | thelounge start
ghcr.io/goauthentik/server; 9000 9443; dumb-init -- ak
technitium/dns-server; 5380 53 53u; /usr/bin/dotnet DnsServerApp.dll
fireflyiii/core; 8080; /entrypoint.sh
roundcube/roundcubemail; 80; /${SCRIPT} | apache2-foreground
quay.io/minio/minio; 9000 9001; /usr/bin/${SCRIPT} | minio server /data
mcr.microsoft.com/mssql/server mcr.microsoft.com/azure-sql-edge; 1433; /opt/mssql/bin/permissions_check.sh | /opt/mssql/bin/sqlservr
grafana/tempo; 3200 4317 4318; /tempo
grafana/mimir; 8080; /bin/mimir
otel/opentelemetry-collector otel/opentelemetry-collector-contrib; 4317 4318 55679; /otelcol
openzipkin/zipkin; 9411; start-zipkin
redis/redis-stack redis/redis-stack-server; 6379 8001; /entrypoint.sh
dragonflydb/dragonfly docker.dragonflydb.io/dragonflydb/dragonfly; 6379; entrypoint.sh | dragonfly
edoburu/pgbouncer bitnami/pgbouncer; 5432; /entrypoint.sh | pgbouncer
budibase/budibase; 80; /runner.sh
selenium/hub; 4444; /opt/bin/entry_point.sh
`;

/** Base images that run the given command, and by default a shell or interpreter. */
const SHELLS: Readonly<Record<string, string>> = {
  debian: "bash",
  "ubuntu centos fedora rockylinux almalinux amazonlinux oraclelinux opensuse/leap archlinux tutum/dnsutils":
    "/bin/bash",
  python: "python3",
  node: "node",
  "golang openjdk eclipse-temurin ruby rust gcc maven gradle": "bash",
  php: "php -a",
};

/** The interpreters and compilers that language images provide. */
const LANGUAGES: Readonly<Record<string, string>> = {
  node: "node npm npx yarn",
  php: "php",
  golang: "go gofmt",
  openjdk: "java javac jshell",
  "eclipse-temurin": "java javac jshell",
  maven: "mvn java",
  gradle: "gradle java",
  ruby: "ruby gem bundle rake irb",
  rust: "cargo rustc",
  gcc: "gcc g++",
};

/** Images whose entrypoint is a single program. Arguments after the image name are passed to it. */
const PROGRAMS: Readonly<Record<string, string>> = {
  "networkstatic/iperf3 clearlinux/iperf": "iperf3",
  "curlimages/curl appropriate/curl byrnedo/alpine-curl": "curl",
  "alpine/socat": "socat",
  "corfr/tcpdump kaazing/tcpdump": "tcpdump",
};

const BASE: ImageSpec = {
  tcp: [],
  udp: [],
  entrypoint: [],
  cmd: [],
  servers: [],
  busybox: false,
  quiet: true,
  closed: true,
  exposed: [],
  id: "",
};
const fields = (text: string): string[] => (text.trim() === "" ? [] : text.trim().split(/\s+/));
const baseName = (word: string): string => word.replace(/^.*\//, "");

function serverRow(line: string): (readonly [string, ImageSpec])[] {
  const [names, ports, start] = line
    .split(";")
    .map((part, i, all) => (i < 2 ? part : all.slice(2).join(";")));
  const [script, command] = start.includes("|") ? start.split("|") : ["", start];
  const cmd = fields(command).map((word) => word.replace("daemon_off;", "daemon off;"));
  const tcp = fields(ports).filter((port) => !port.endsWith("u"));
  const udp = fields(ports).filter((port) => port.endsWith("u"));
  // Some images have their program as the entrypoint, so only --entrypoint can replace it.
  const program = baseName(cmd[0]);
  const isEntry = !start.includes("|") && cmd[0].startsWith("/");
  const spec: ImageSpec = {
    ...BASE,
    tcp: tcp.map(Number),
    udp: udp.map((port) => Number.parseInt(port, 10)),
    entrypoint: isEntry ? cmd : fields(script),
    cmd: isEntry ? [] : cmd,
    servers: isEntry ? null : [program],
    ...(program === "nginx" ? { runs: program, files: nginxFiles(Number(tcp[0])), user: NGINX_USER } : {}),
    ...(program === "traefik" ? { runs: program } : {}),
    exposed: [
      ...tcp.map((port) => `${port}/tcp`),
      ...udp.map((port) => `${Number.parseInt(port, 10)}/udp`),
    ].sort(),
  };
  return fields(names).map((name) => [name, spec] as const);
}

const spread = (
  table: Readonly<Record<string, string>>,
  make: (start: string[], name: string) => ImageSpec,
) =>
  Object.entries(table).flatMap(([names, start]) =>
    fields(names).map((name) => [name, make(fields(start), name)] as const),
  );

/** HAProxy is emulated, so its configuration determines its ports. */
const HAPROXY: ImageSpec = {
  ...BASE,
  entrypoint: [SCRIPT],
  cmd: ["haproxy", "-f", "/usr/local/etc/haproxy/haproxy.cfg"],
  files: new Map([["/usr/local/etc/haproxy/", ""]]),
  quiet: false,
  closed: false,
};

/** Prints a greeting and exits. Many tutorials start with it. */
const HELLO_WORLD: ImageSpec = {
  ...BASE,
  cmd: ["/hello"],
  files: new Map([
    [
      "/hello",
      "#!/bin/sh\necho; echo 'Hello from Docker!'; echo; echo '(meshwire: the real image prints a longer message.)'\n",
    ],
  ]),
  quiet: false,
  closed: false,
};

/** The official images of databases, with the VOLUME that holds their data. */
const VOLUMES: ReadonlyMap<string, string> = new Map([
  ["postgres", "/var/lib/postgresql/data"],
  ["mysql", "/var/lib/mysql"],
  ["mariadb", "/var/lib/mysql"],
  ["mongo", "/data/db"],
  ["redis", "/data"],
]);

/** Adds the VOLUME of the official image with that name, if it has one. */
export function withVolume([name, spec]: readonly [string, ImageSpec]): [string, ImageSpec] {
  const volume = VOLUMES.get(name);
  if (volume === undefined) return [name, spec];
  return [name, { ...spec, volume, files: new Map([...(spec.files ?? []), [`${volume}/`, ""]]) }];
}

export const WELL_KNOWN: ReadonlyMap<string, ImageSpec> = new Map([
  ["haproxy", HAPROXY],
  ["hello-world", HELLO_WORLD],
  ["haproxytech/haproxy-alpine", HAPROXY],
  ...SERVERS.trim().split("\n").flatMap(serverRow).map(withVolume),
  ...spread(SHELLS, (cmd, name) => ({
    ...BASE,
    cmd,
    quiet: false,
    closed: false,
    ...(name in LANGUAGES ? { languages: fields(LANGUAGES[name]) } : {}),
    ...(cmd[0] === "node" ? { user: "node:1000" } : {}),
  })),
  ...spread(PROGRAMS, (entrypoint) => ({ ...BASE, entrypoint, servers: null, quiet: false, closed: false })),
]);
