# Configuration for granary.service. See docs/reference/configuration.md for all settings.
# Apply changes with `systemctl restart granary`.
data: /var/lib/granary
listen: 127.0.0.1:8080 # for remote access, also set tls.cert_file and tls.key_file
auth:
  key_file: /var/lib/granary/signing.key # created on first start
