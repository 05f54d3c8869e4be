/** Examples of the settings that leave a verdict decided, by the place in a configuration where they are valid. */
// Timeouts and check intervals are long, so that none expires on a busy computer.

export interface ProxyKind {
  readonly command: string;
  /** The examples of each place, separated by `|` or a line break. */
  readonly examples: Readonly<Record<string, string>>;
  config(at: (place: string) => string[]): string;
}

const lines = (examples: string[]): string => examples.join("\n").replaceAll("; ", "\n");

const haproxy: ProxyKind = {
  command: "haproxy -D -f config",
  examples: {
    global: `daemon | pidfile /run/h.pid | chroot /var/lib/haproxy | description d | node n | nbthread 2 | master-worker
      user haproxy | group haproxy | uid 99 | gid 99 | ulimit-n 900 | stats socket /run/s | stats timeout 90s | quiet
      log stdout local0 | log 10.8.0.12 local0 | log-send-hostname | log-tag t | ca-base /etc | crt-base /etc
      ssl-server-verify none | ssl-default-bind-ciphers HIGH | ssl-default-bind-options no-sslv3 | tune.ssl.cachesize 99
      ssl-default-bind-ciphersuites TLS_AES_128_GCM_SHA256 | ssl-default-bind-curves X25519 | ssl-load-extra-files all
      ssl-skip-self-issued-ca | default-path current | expose-experimental-directives | hard-stop-after 9s | grace 1s
      insecure-fork-wanted | localpeer p | max-spread-checks 1s | spread-checks 5 | maxcompcpuusage 50 | maxcomprate 9
      maxpipes 9 | maxzlibmem 9 | mworker-max-reloads 3 | noepoll | nosplice | server-state-base /tmp | set-dumpable
      server-state-file s | stats maxconn 9 | tune.buffers.reserve 4 | tune.comp.maxlevel 3 | tune.h2.max-frame-size 16384
      tune.http.cookielen 99 | tune.idletimer 500 | tune.lua.maxmem 9 | tune.maxaccept 9 | tune.maxpollevents 99
      tune.maxrewrite 1024 | tune.pipesize 65536 | tune.rcvbuf.client 65536 | tune.sndbuf.server 65536
      tune.listener.multi-queue off | tune.pool-low-fd-ratio 9 | tune.sched.low-latency on | tune.vars.txn-max-size 999
      close-spread-time 1s | h1-case-adjust host Host | httpclient.ssl.verify none | lua-prepend-path /?.lua
      no-memory-trimming | profiling.tasks off | set-var proc.a int(1) | thread-groups 1 | tune.bufsize 32768`,
    front: `acl api path_beg /api; use_backend other if api | backlog 99 | maxconn 99 | id 7 | enabled
      option httplog | option tcplog | option httpslog | option dontlognull | option dontlog-normal | option logasap
      option log-separate-errors | log-format %ci | log-format-sd %ci | error-log-format %ci | option forwardfor
      capture request header Host len 9 | declare capture request len 9 | option http-keep-alive | option httpclose
      timeout http-keep-alive 90s | timeout http-request 90s | timeout client-fin 90s | timeout tarpit 90s
      option clitcpka; clitcpka-cnt 3; clitcpka-idle 9s; clitcpka-intvl 9s | option tcpka | option contstats
      http-request deny if { path /admin } | http-request allow if { src 10.8.0.0/24 } | http-request del-header X-Forwarded-For
      http-request set-header X-Real-IP %[src] | http-request add-header X-A 1 | redirect prefix /v2 if { path_beg /api }
      http-request redirect location /in code 301 if { path /admin } | tcp-request inspect-delay 1s
      stats enable; stats uri /admin; stats hide-version; stats realm r; stats refresh 5s; stats show-node; stats scope .
      compression algo gzip | errorfile 503 /etc/haproxy/errors/503.http | http-error status 500 | option originalto
      http-response add-header A 1 | http-response del-header Date | http-response set-header B 1
      http-response replace-header A 1 2 | http-response replace-value A 1 2 | http-after-response set-header C 1
      unique-id-format %ci; unique-id-header X-Id | option accept-invalid-http-request | option http-buffer-request
      option http-ignore-probes | option http-no-delay | option idle-close-on-response | option independent-streams
      option socket-stats | option splice-auto | option splice-request | option splice-response | option tcp-smart-accept
      option h1-case-adjust-bogus-client | http-request capture path len 9 | http-request set-log-level err
      http-request set-var(txn.a) path | http-response set-log-level err | http-response set-var(txn.b) status
      tcp-request content set-var(txn.c) src | tcp-request content capture src len 9 | http-request sc-inc-gpc0(0)
      stick-table type ip size 9 store http_req_rate(10s); http-request track-sc0 src; http-request deny if { sc0_http_req_rate gt 99 }`,
    bind: "backlog 99 | mss 1200 | id 3 | name n | v4v6 | defer-accept | tfo | thread 1 | mode 600 | user root | group root",
    back: `balance roundrobin | balance static-rr | balance first | retries 1 | option redispatch | source 10.8.0.13
      use-server b if { path /admin } | timeout server-fin 90s | timeout tunnel 90s | timeout queue 90s | timeout check 90s
      option srvtcpka; srvtcpka-cnt 3; srvtcpka-idle 9s; srvtcpka-intvl 9s | option log-health-checks | http-reuse always
      option httpchk; http-check connect; http-check send meth GET uri /health ver HTTP/1.1 hdr Host h; http-check expect status 200
      option http-server-close | no option http-keep-alive | dynamic-cookie-key k | fullconn 99 | hash-type consistent
      load-server-state-from-file none | option abortonclose | option http-pretend-keepalive | option tcp-smart-connect
      default-server inter 90s | cookie S insert`,
    server: `backup | disabled | check fall 2 rise 1 inter 90s fastinter 90s downinter 90s | check port 80 inter 90s | init-addr libc
      source 10.8.0.13 | weight 0 | id 9 | cookie a | maxqueue 9 | pool-max-conn 9 | resolve-prefer ipv4 | error-limit 9
      resolve-opts allow-dup-ip | slowstart 9s | maxconn 99 | verify none`,
  },
  config: (at) => `global
${lines(at("global"))}
defaults
  mode http
  timeout connect 90s
  timeout client 90s
  timeout server 90s
frontend front
  bind :80 ${at("bind").join(" ")}
${lines(at("front"))}
  default_backend back
backend back
${lines(at("back"))}
  server a 10.8.0.11:80 ${at("server").join(" ")}
  server b 10.8.0.12:80
backend other
  server b 10.8.0.12:80`,
};

const directives = (examples: string[]): string =>
  examples.map((text) => (text.endsWith("}") ? text : `${text};`)).join("\n");

const nginx: ProxyKind = {
  command: "nginx -c /root/config",
  examples: {
    main: `daemon on | env A | error_log /tmp/e | lock_file /tmp/l | master_process on | pcre_jit on | pid /tmp/p | user nginx
      thread_pool t threads=1 | timer_resolution 100ms | worker_priority 1 | worker_processes 1 | worker_rlimit_nofile 900
      working_directory /tmp | worker_shutdown_timeout 90s | worker_cpu_affinity auto`,
    events:
      "accept_mutex on | multi_accept on | use epoll | debug_connection 10.9.9.9 | worker_connections 99",
    http: `absolute_redirect off | log_format f $uri; access_log /tmp/a f | default_type text/plain | etag off | index i
      geo $g { default 0; } | map $uri $m { default 0; } | if_modified_since off | include /etc/nginx/mime.types
      port_in_redirect off | root /tmp | server_tokens off | resolver 10.8.0.12 | client_max_body_size 1k | aio off
      underscores_in_headers on | client_header_timeout 90s | keepalive_timeout 90s | ssl_session_timeout 9m | directio 4m
      open_file_cache max=9 | read_ahead 4k | sendfile on | types_hash_bucket_size 128 | types_hash_max_size 2048
      request_pool_size 8k | proxy_temp_path /tmp/t | log_not_found off | log_subrequest on | rewrite_log on
      uninitialized_variable_warn off | autoindex_format json | fastcgi_index i | grpc_read_timeout 90s | gzip_vary on
      limit_conn_status 429 | limit_req_status 429 | memcached_read_timeout 90s | proxy_cache_valid 9s | scgi_buffering on
      ssi_silent_errors on | sub_filter_once on | userid_name u | uwsgi_buffering on | add_trailer T 1 | expires 1h
      proxy_cookie_domain a b | proxy_cookie_flags c secure | proxy_cookie_path /a /b | satisfy all | sub_filter q r
      userid on | http2_chunk_size 8k | ssl_protocols TLSv1.2 | gzip on | gzip_static on | gunzip on | charset utf-8
      client_body_buffer_size 16k | proxy_buffers 16 4k | proxy_busy_buffers_size 8k | proxy_max_temp_file_size 0
      chunked_transfer_encoding off | client_body_in_single_buffer on | client_body_timeout 90s | disable_symlinks on
      ignore_invalid_headers off | keepalive_disable safari | keepalive_requests 1 | keepalive_time 9s | limit_rate_after 1m
      lingering_time 9s | max_ranges 1 | msie_refresh on | override_charset on | postpone_output 0 | proxy_force_ranges on
      proxy_ignore_headers Expires | proxy_no_cache 1 | proxy_request_buffering off | proxy_send_timeout 90s
      reset_timedout_connection on | resolver_timeout 90s | send_timeout 90s | source_charset utf-8 | tcp_nodelay off
      tcp_nopush on | addition_types text/css | auth_delay 1s | postpone_gzipping 9
      limit_req_zone $host zone=r:1m rate=9r/s; limit_req zone=r burst=9 nodelay`,
    upstream:
      "least_conn | keepalive 4 | zone u 1m | server 10.8.0.11:81 backup | server 10.8.0.12:81 fail_timeout=90s",
    listen:
      "backlog=99 | default_server | so_keepalive=on | bind | reuseport | deferred | fastopen=9 | rcvbuf=64k | sndbuf=64k",
    server: `server_name lb | location = /admin { stub_status; } | location /api/ { proxy_pass http://10.8.0.12/v2/; }
      location /adm { deny all; } | location /ap { alias /tmp; try_files $uri =404; } | error_page 403 404 = /
      if ($arg_q) { return 302 /; } | set_real_ip_from 10.8.0.0/24; real_ip_header X-Forwarded-For; real_ip_recursive on`,
    location: `add_header A 1 | allow 10.8.0.99; deny all | rewrite ^/api/(.*) /$1 break | set $s 1; break | proxy_buffering off
      proxy_hide_header Date | proxy_http_version 1.1 | proxy_intercept_errors on | proxy_next_upstream off
      proxy_next_upstream_tries 2 | proxy_pass_header Server | proxy_redirect off | proxy_socket_keepalive on
      proxy_set_header X-Forwarded-For $proxy_add_x_forwarded_for | proxy_set_header X-Real-IP $remote_addr
      proxy_connect_timeout 90s | proxy_read_timeout 90s | proxy_bind 10.8.0.13 | proxy_ssl_name n | proxy_ssl_server_name on`,
  },
  config: (at) => `${directives(at("main"))}
events { ${directives(at("events"))} }
http {
  ${directives(at("http"))}
  upstream u { server 10.8.0.11; server 10.8.0.12; ${directives(at("upstream"))} }
  server {
    listen 80 ${at("listen").join(" ")};
    ${directives(at("server"))}
    location / { ${directives(at("location"))} proxy_pass http://u; }
  }
}`,
};

export const PROXIES = { haproxy, nginx };
