# The names that `tributary deploy init` was given. Pod RELEASE-0 is the first machine, and reads the
# Secret RELEASE-NAME. Never reorder this list: the volumes belong to the positions.
machines: []
# How many machines have joined since, up to 16 pods in all. Pod RELEASE-N reads the Secret RELEASE-machine-N.
addedMachines: 0

# Required: the image of `cargo xtask package`, such as registry.example/tributary:0.4.0.
image: ""
imagePullSecrets: []

# For the first installation only, and never in a file: the Unix time until which jobs may create new
# data, at most a day ahead. While it is set, the chart runs no node.
newDataUntil: 0

# The --port of `tributary deploy init`.
firstPort: 7001

# Each machine's volume. Kubernetes refuses a later change of these values.
storage:
  size: 100Gi
  className: ""

# Enough for a trial. docs/operate/sizing.md has the figures for a real load.
resources:
  shard-node:
    requests: {cpu: "1", memory: 2Gi}
    limits: {memory: 2Gi}
  hf-aggregator:
    requests: {cpu: 500m, memory: 1Gi}
    limits: {memory: 1Gi}
  router:
    requests: {cpu: 500m, memory: 512Mi}
    limits: {memory: 512Mi}
  relay:
    requests: {cpu: 100m, memory: 256Mi}
    limits: {memory: 256Mi}
  gateway:
    requests: {cpu: 500m, memory: 1Gi}
    limits: {memory: 1Gi}
  # A checkpoint takes about twice the memory of one chain's state.
  backup:
    requests: {cpu: 500m, memory: 2Gi}
    limits: {memory: 2Gi}
  observer:
    requests: {cpu: "1", memory: 2Gi}
    limits: {memory: 2Gi}
  # The containers that copy files, create data and check the cluster.
  commands:
    requests: {cpu: 100m, memory: 256Mi}
    limits: {memory: 256Mi}

# No two machines run where this label of Kubernetes' nodes is equal.
spreadBy: kubernetes.io/hostname
nodeSelector: {}
tolerations: []
# An existing service account for machines, backup and observer, if a cloud role gives access to buckets.
serviceAccountName: ""

# How long a process may take to answer its first probe, and to stop in order.
startSeconds: 1800
stopSeconds: 60
# How long `helm upgrade` waits for a cluster without errors, before it gives up.
upgradeWaitSeconds: 60

# Variables for every process, such as TRIBUTARY_LOG_FORMAT: json.
env: {}

# A load balancer for each machine, for peers outside of this Kubernetes cluster.
external:
  enabled: false
  # Required: the networks of the other machines. The HTTP ports have no authentication.
  sourceRanges: []
  annotations: {}
  # Its controller must support UDP and TCP in one Service. Kubernetes refuses a later change.
  loadBalancerClass: ""

# Gateways serve the institution of the first machine.
gateway:
  # More than one needs databaseSecret.
  replicas: 0
  # Required: a Secret of type kubernetes.io/tls, for HTTPS.
  tlsSecret: ""
  # A Secret with a database.toml that names PostgreSQL. Without it, the database is SQLite.
  databaseSecret: ""
  # Further lines of gateway.toml, such as a section [webhooks].
  settings: ""
  port: 8443
  serviceType: ClusterIP
  storage:
    size: 20Gi
    className: ""

# The continuous backup runs if it has a Secret, with an auditor's directory and backup.key.
backup:
  secret: ""
  # Either an s3:// URL, or the name of an existing claim, which is mounted at /srv/backup.
  bucket: ""
  claim: ""
  # Further arguments of `tributary backup create`, such as --no-checkpoints.
  options: []
  # For the temporary files of checkpoints.
  storage:
    size: 100Gi
    className: ""

# The observer runs if it has a Secret, with the directory of a machine that was admitted in that role.
observer:
  secret: ""
  storage:
    size: 200Gi
    className: ""

# Both objects need the Prometheus Operator.
monitoring:
  podMonitor: false
  rules: false
  # The labels by which your Prometheus selects them.
  labels: {}
