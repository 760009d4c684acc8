# The server that granary.service runs. The manual (docs/reference/configuration.md) has all settings;
# `systemctl restart granary` reads this file again.
data: /var/lib/granary
listen: 127.0.0.1:8080 # others can reach it only with a certificate: tls.cert_file, tls.key_file
auth:
  key_file: /var/lib/granary/signing.key # made at the first start
