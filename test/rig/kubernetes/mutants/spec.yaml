# Each site has its router at .1. The client `office` has no route to pods.
sites: { a: 172.16.8.1, b: 172.20.4.1, wan: 198.51.100.1 }
office: 198.51.100.10
api: 172.16.8.21
clusterCIDR: 10.42.0.0/16
http: 8080
udp: 5353
nodes:
  n1: { site: a, address: 172.16.8.21, podCIDR: 10.42.0.0/24, vtep: "6a:10:00:00:00:01" }
  n2: { site: a, address: 172.16.8.22, podCIDR: 10.42.1.0/24, vtep: "6a:10:00:00:00:02" }
  n3: { site: b, address: 172.20.4.31, podCIDR: 10.42.3.0/24, vtep: "6a:10:00:00:00:03" }
pods:
  web-1: { node: n1, app: web }
  web-2: { node: n2, app: web }
  web-3: { node: n3, app: web }
  dns: { node: n1, app: dns }
  db: { node: n3, app: db }
