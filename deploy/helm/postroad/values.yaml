# The number of pods. It may change at any time, and 0 is a pause. Three pods survive the loss of a volume.
replicas: 3

# The name of the StatefulSet, the Service and the other resources. It cannot change after the installation.
fullnameOverride: ""

image:
  repository: postroad
  # The default is the version of the chart.
  tag: ""
  # A digest, such as sha256:3f9a..., takes the place of the tag.
  digest: ""
  pullPolicy: IfNotPresent
imagePullSecrets: []

# The values from here to channelUrlFile are the flags of `postroad init`. A change restarts no pod.

# Required: your mail domain, such as example.com.
domain: ""
# Required: the public name with which the relay greets, such as relay.example.com.
hostname: ""
# Required: the user name of the administrator, who gets the postmaster's mail.
admin: ""

# Your mail provider, such as microsoft365-connector, google-relay or amazon-ses.
provider: ""
# HOST or HOST:PORT of any other mail server that takes your mail.
smartHost: ""
# The one address from which all mail is sent.
sender: ""
providerUser: ""
providerTenant: ""
providerClientId: ""
providerRegion: ""
# The file with the provider's password or key, such as /run/secrets/postroad/smtp/password. See `secrets`.
# Another provider, user or application needs another file, so that neither provider gets the other's secret.
providerSecretFile: ""

# The networks that may relay without a password. Behind a load balancer, list no address of the cluster,
# because the load balancer may give such an address to any client.
relayNetworks: []

# The channel for alerts: slack, teams, ntfy, webhook, mail or heartbeat.
channel: ""
channelTo: ""
channelUrlFile: ""

# Further objects, each with kind, name and spec. An object replaces the basic object of the same kind and name,
# but an Organization keeps the defaults that it does not mention. A change restarts no pod.
objects: []

# The names of existing Secrets. The key KEY of the Secret NAME becomes the file /run/secrets/postroad/NAME/KEY.
# A new content restarts no pod, but a change of this list does.
secrets: []
# A Secret of the type kubernetes.io/tls, such as one from cert-manager, for SMTP and the HTTP API. Without it,
# the pods show certificates of the organisation's own CA, which have the names of the Service.
tlsSecret: ""
# Further variables of the node's container, each with name and value or valueFrom, such as HTTPS_PROXY. A change restarts the pods.
extraEnv: []

service:
  # With LoadBalancer and NodePort, the Service keeps the addresses of clients.
  type: ClusterIP
  annotations: {}
  # The networks that may connect to a Service of the type LoadBalancer. An empty list admits all.
  loadBalancerSourceRanges: []

# A NetworkPolicy that admits only the release's own pods to etcd, the admin API and link state. It leaves outbound connections alone.
networkPolicy:
  enabled: false
  # Each list takes the entries of a NetworkPolicy's `from`, such as namespaceSelector or ipBlock. An empty list admits all.
  # The clients of the ports 25, 587 and 8587.
  mailFrom: []
  consoleFrom: []
  metricsFrom: []

# Kubernetes lets neither value change after the installation.
persistence:
  size: 8Gi
  storageClass: ""

# The resources of the container that runs the node. The node knows its limit, and defers new mail before it reaches it.
resources:
  requests:
    cpu: 100m
    memory: 256Mi
  limits:
    memory: 1Gi

# The container that runs the steward, the member of etcd, and the commands that you start there.
steward:
  resources:
    requests: {cpu: 50m, memory: 128Mi}
    limits: {memory: 512Mi}
# The pod that checks the values before each installation and upgrade.
check:
  resources:
    requests: {cpu: 50m, memory: 64Mi}
    limits: {memory: 256Mi}
# The pod of `helm test`.
test:
  resources:
    requests: {cpu: 10m, memory: 16Mi}
    limits: {memory: 64Mi}

# The values from here to tolerations also apply to the pods of the check and of the test.
podAnnotations: {}
podLabels: {}
# The default is the user and group 6910, or on OpenShift the IDs that it assigns. Any value here replaces those IDs,
# so {runAsNonRoot: true} leaves them to your platform. Choose the IDs at the installation, because the volumes belong to them.
podSecurityContext: {}
priorityClassName: ""
nodeSelector: {}
tolerations: []
# The default prefers another Kubernetes node and another zone for each pod. A value here replaces it.
affinity: {}

rbac:
  # The right to create and delete pods in the namespace. With it, a surplus pod that has stopped before it had handed
  # over its mail is started once more. Without it, that mail waits on the pod's volume until you raise `replicas`.
  createPods: true

# An Ingress for the web console.
ingress:
  # The console's host name. Without it there is no Ingress. A change restarts the pods.
  host: ""
  className: ""
  # The Secret with the certificate for that name. Without it, the controller shows its default certificate.
  tlsSecret: ""
  # The controller must speak HTTPS to the pods, and keep each browser on one pod. The chart tells ingress-nginx so.
  # These annotations go to the Ingress and to the console's Service.
  annotations: {}

# A ServiceMonitor, and a PrometheusRule with Postroad's alerts. Both need the Prometheus Operator.
serviceMonitor:
  enabled: false
  # The labels by which your Prometheus selects both, such as release: kube-prometheus-stack.
  labels: {}

# The image for `helm test`.
testImage: busybox:1.37
