# The number of pods. It may change at any time, and 0 is a pause. Three pods survive the loss of a volume.
replicas: 3

image:
  repository: postroad
  # The default is the version of the chart.
  tag: ""
  pullPolicy: IfNotPresent
imagePullSecrets: []

# The values from here to channelUrlFile are the flags of `postroad init`. A change restarts no pod.

# Required: your mail domain, such as example.com.
domain: ""
# Required: the public name with which the relay greets, such as relay.example.com.
hostname: ""
# Required: the user name of the administrator, who gets the postmaster's mail.
admin: ""

# The provider that takes your mail, such as microsoft365-connector, google-relay or amazon-ses.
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
providerSecretFile: ""

# The networks that may relay without a password. Behind a load balancer, list no address of the cluster,
# because the load balancer may give such an address to any client.
relayNetworks: []

# The channel that tells you of trouble: slack, teams, ntfy, webhook, mail or heartbeat.
channel: ""
channelTo: ""
channelUrlFile: ""

# Further objects, each with kind, name and spec. An object replaces the basic object of the same kind and name.
# A change restarts no pod.
objects: []

# The names of existing Secrets. The key KEY of the Secret NAME becomes the file /run/secrets/postroad/NAME/KEY.
# A new content restarts no pod, but a change of this list does.
secrets: []
# A Secret of the type kubernetes.io/tls, such as one from cert-manager, for SMTP and the HTTP API. Without it,
# the pods show certificates of the organisation's own CA, which have the names of the Service.
tlsSecret: ""

service:
  # With LoadBalancer and NodePort, the Service keeps the addresses of clients.
  type: ClusterIP
  annotations: {}

# Kubernetes lets neither value change after the installation.
persistence:
  size: 8Gi
  storageClass: ""

# The resources of the container that runs the node.
resources:
  requests:
    cpu: 100m
    memory: 256Mi
  limits:
    memory: 1Gi

nodeSelector: {}
tolerations: []
# The default prefers another Kubernetes node and another zone for each pod. A value here replaces it.
affinity: {}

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
