# Three ZooKeeper servers, a service and a CronJob. docs/operating/kubernetes.md has the commands and the reasons.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources: [zookeeper.yaml, orders.yaml, report.yaml]
images:
  # Built from examples/compose/Dockerfile. Set newName to an image that your nodes can pull.
  - { name: quorate-example, newName: quorate-example, newTag: "1" }
configMapGenerator:
  - name: quorate
    literals: ["QUORATE_CONNECT=zk-1:2181,zk-2:2181,zk-3:2181"]
