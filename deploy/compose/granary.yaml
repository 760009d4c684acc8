# Settings shared by all nodes. compose.yaml sets each node's name and certificate.
data: /var/lib/granary
listen: 0.0.0.0:8080
tls:
  upstream: true # plain HTTP on loopback; remote clients need a proxy that terminates TLS
store: postgres://granary@postgres/granary?passfile=/etc/granary/keys/pgpass
auth:
  key_file: /etc/granary/keys/signing.key
encryption:
  master_key_file: /etc/granary/keys/master.key
cluster:
  gossip: 0.0.0.0:7946
  actors: 0.0.0.0:7947
  join: [n1:7946, n2:7946, n3:7946]
  ca_file: /etc/granary/keys/ca.pem
  gossip_key_file: /etc/granary/keys/gossip.key
metrics:
  listen: 0.0.0.0:9464
redis:
  addresses: [redis:6379]
  password_file: /etc/granary/keys/redis-password
# Vectors use the built-in index by default, which is faster. To move a knowledge base that does not
# fit in memory to Qdrant: granary kb reindex NAME --vectors qdrant
qdrant:
  url: http://qdrant:6334
  api_key_file: /etc/granary/keys/qdrant-key
# Daily backups into the folder "backups" beside this file, which should be on another disk. See docs/guides/backup.md.
# backup:
#   directory: /var/backups/granary
# Source files are stored in PostgreSQL. To use an S3-compatible bucket, fill this in, and put its key
# into secrets/nodes. See docs/guides/object-storage.md.
# bucket:
#   url: https://s3.eu-central-1.amazonaws.com
#   name: my-bucket
#   access_key_id_file: /etc/granary/keys/bucket-key-id
#   secret_access_key_file: /etc/granary/keys/bucket-secret
