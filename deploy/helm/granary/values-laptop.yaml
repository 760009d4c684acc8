# A trial that fits a laptop: it requests 0.7 CPUs, 1.8 GiB of memory and one volume of 5 GiB, and needs no operator.
gateway:
  autoscaling: {enabled: false}
  replicas: 1
  resources:
    requests: {cpu: 100m, memory: 256Mi}

# With two hosts, one keeps serving while the other is replaced.
hosts:
  replicas: 2
  resources:
    requests: {cpu: 250m, memory: 512Mi}

postgres:
  standalone: true
  parameters: {max_connections: "200"}
  storage: {size: 5Gi}
  resources:
    requests: {cpu: 100m, memory: 512Mi}

# The hosts keep the vectors and the cache themselves.
qdrant: {enabled: false}
redis: {enabled: false}
