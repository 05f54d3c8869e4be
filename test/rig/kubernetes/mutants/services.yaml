# A Service without a selector names the nodes that serve it on their own addresses.
metadata: { name: kubernetes, annotations: { nodes: n1 } }
spec: { clusterIP: 10.43.0.1, ports: [{ name: https, port: 443, targetPort: 6443 }] }
---
metadata: { name: kube-dns, namespace: kube-system }
spec:
  {
    clusterIP: 10.43.0.10,
    selector: { app: dns },
    ports: [{ name: dns, port: 53, targetPort: 5353, protocol: UDP }],
  }
---
metadata: { name: exporter, annotations: { nodes: n2 } }
spec: { clusterIP: 10.43.0.40, ports: [{ port: 9100, targetPort: 8080 }] }
---
metadata: { name: db }
spec: { clusterIP: 10.43.0.30, selector: { app: db }, ports: [{ port: 5432, targetPort: 8080 }] }
---
metadata: { name: web }
spec:
  {
    clusterIP: 10.43.0.20,
    type: NodePort,
    selector: { app: web },
    ports: [{ port: 80, targetPort: 8080, nodePort: 30080 }],
  }
