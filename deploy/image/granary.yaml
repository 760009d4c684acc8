# A node in a container, alone, with everything in the volume /var/lib/granary. Mount another
# file over this one to change it; docs/reference/configuration.md has all settings.
data: /var/lib/granary
listen: 0.0.0.0:8080
tls:
  upstream: true # this port speaks HTTP: publish it on 127.0.0.1, or put something in front that does TLS
auth:
  key_file: /var/lib/granary/signing.key # made at the first start
metrics:
  listen: 0.0.0.0:9464
