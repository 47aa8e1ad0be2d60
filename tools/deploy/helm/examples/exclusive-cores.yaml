# Gives each broker 4 cores of its own. See "Exclusive cores" in docs/kubernetes.md.
broker:
  # The kubelets of these nodes must have "cpuManagerPolicy: static". Choose a label, and put it on those nodes.
  nodeSelector: {cpu-manager-policy: static}
  # The limits must equal the requests, in every container of the pod, and the broker needs a whole number of cores.
  resources:
    requests: {cpu: 4, memory: 8Gi}
    limits: {cpu: 4, memory: 8Gi}
  config:
    # The broker does not pin its shards by default if the container also has a CPU quota.
    pelton.pin.shards: true
    pelton.busy.poll.us: 200
