# The disruption budget lets node drains evict only one server at a time. The servers are spread evenly over the nodes,
# so surviving the loss of any node takes three nodes.
#
# Each server has a Service, whose address outlives the pod. A pod's own name would resolve to its old address for up to
# a minute after a restart. The servers must reach each other before they are ready.
apiVersion: v1
kind: Service
metadata: { name: zk-1 }
spec:
  selector: { statefulset.kubernetes.io/pod-name: zk-1 }
  publishNotReadyAddresses: true
  ports: [{ name: client, port: 2181 }, { name: quorum, port: 2888 }, { name: election, port: 3888 }]
---
apiVersion: v1
kind: Service
metadata: { name: zk-2 }
spec:
  selector: { statefulset.kubernetes.io/pod-name: zk-2 }
  publishNotReadyAddresses: true
  ports: [{ name: client, port: 2181 }, { name: quorum, port: 2888 }, { name: election, port: 3888 }]
---
apiVersion: v1
kind: Service
metadata: { name: zk-3 }
spec:
  selector: { statefulset.kubernetes.io/pod-name: zk-3 }
  publishNotReadyAddresses: true
  ports: [{ name: client, port: 2181 }, { name: quorum, port: 2888 }, { name: election, port: 3888 }]
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: { name: zk }
spec:
  selector: { matchLabels: { app: zk } }
  maxUnavailable: 1
---
apiVersion: apps/v1
kind: StatefulSet
metadata: { name: zk }
spec:
  serviceName: "" # no headless Service
  replicas: 3
  ordinals: { start: 1 } # a pod's index is its server's id
  podManagementPolicy: Parallel # the first server is not ready without a second
  minReadySeconds: 10 # clients reconnect before the next server stops
  selector: { matchLabels: { app: zk } }
  template:
    metadata: { labels: { app: zk } }
    spec:
      securityContext: { runAsUser: 1000, runAsGroup: 1000, fsGroup: 1000 }
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          labelSelector: { matchLabels: { app: zk } }
          maxSkew: 1
          whenUnsatisfiable: DoNotSchedule
          nodeTaintsPolicy: Honor
      containers:
        - name: zookeeper
          image: zookeeper:3.9
          env:
            - name: ZOO_MY_ID
              valueFrom: { fieldRef: { fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']" } }
            - name: ZOO_SERVERS
              value: server.1=zk-1:2888:3888;2181 server.2=zk-2:2888:3888;2181 server.3=zk-3:2888:3888;2181
            - name: ZOO_CFG_EXTRA # under a name such as zk-1.default, a server would try to bind its Service's address
              value: quorumListenOnAllIPs=true fastleader.maxNotificationInterval=1000
            # The clients' session timeout depends on these two.
            - { name: ZOO_TICK_TIME, value: "2000" }
            - { name: ZOO_SYNC_LIMIT, value: "5" }
            - { name: ZOO_INIT_LIMIT, value: "10" }
            - { name: ZOO_AUTOPURGE_PURGEINTERVAL, value: "24" }
            - { name: ZOO_MAX_CLIENT_CNXNS, value: "200" }
            - { name: ZOO_STANDALONE_ENABLED, value: "false" }
            - { name: ZOO_ADMINSERVER_ENABLED, value: "false" }
            - { name: ZOO_4LW_COMMANDS_WHITELIST, value: "srvr,mntr,ruok,conf,isro,cons" }
            - { name: JVMFLAGS, value: -Xmx512m }
          resources: { requests: { cpu: 250m, memory: 768Mi } }
          # ruok succeeds without a quorum, so readiness checks the role instead.
          # Otherwise the next server would stop too early. ruok suits liveness: a restart would not restore a quorum.
          # After the newline of echo, the server would reset the connection, and nc could miss the response.
          startupProbe:
            exec: { command: [sh, -c, "printf ruok | nc -w 4 127.0.0.1 2181 | grep -q imok"] }
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 150
          livenessProbe:
            exec: { command: [sh, -c, "printf ruok | nc -w 4 127.0.0.1 2181 | grep -q imok"] }
            timeoutSeconds: 5
          readinessProbe:
            exec: { command: [sh, -c, "printf srvr | nc -w 4 127.0.0.1 2181 | grep -qE 'Mode: (leader|follower)'"] }
            periodSeconds: 5
            timeoutSeconds: 5
          volumeMounts: [{ name: data, mountPath: /data }, { name: datalog, mountPath: /datalog }]
  volumeClaimTemplates:
    - metadata: { name: data }
      spec: { accessModes: [ReadWriteOnce], resources: { requests: { storage: 5Gi } } }
    - metadata: { name: datalog }
      spec: { accessModes: [ReadWriteOnce], resources: { requests: { storage: 5Gi } } }
