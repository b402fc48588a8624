apiVersion: v1
kind: Service
metadata: { name: orders }
spec:
  selector: { app: orders }
  ports: [{ name: http, port: 80, targetPort: 8080 }]
---
apiVersion: apps/v1
kind: Deployment
metadata: { name: orders }
spec:
  replicas: 3
  selector: { matchLabels: { app: orders } }
  template:
    metadata: { labels: { app: orders } }
    spec:
      terminationGracePeriodSeconds: 30 # longer than the shutdown in src/serve.ts
      containers:
        - name: orders
          image: quorate-example
          workingDir: /repository/examples/kubernetes
          command: [tini, --, node, dist/serve.js] # through npx, SIGTERM would not arrive
          envFrom: [{ configMapRef: { name: quorate } }]
          resources: { requests: { cpu: 100m, memory: 128Mi } }
          startupProbe:
            { httpGet: { path: /livez, port: 8080 }, periodSeconds: 2, timeoutSeconds: 5, failureThreshold: 30 }
          livenessProbe: { httpGet: { path: /livez, port: 8080 }, periodSeconds: 10, timeoutSeconds: 5 }
          readinessProbe: { httpGet: { path: /readyz, port: 8080 }, periodSeconds: 2, timeoutSeconds: 5 }
