# A single node that stores its data in the volume /var/lib/granary. To change settings, mount your
# own file over this one, or a volume at /etc/granary. See docs/reference/configuration.md.
data: /var/lib/granary
listen: 0.0.0.0:8080
tls:
  upstream: true # plain HTTP: publish the port on 127.0.0.1, or terminate TLS in a proxy
auth:
  key_file: /var/lib/granary/signing.key # created if it is missing
metrics:
  listen: 0.0.0.0:9464
