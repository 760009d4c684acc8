# Grafana loads the dashboards from this directory and reloads them when they change.
apiVersion: 1
providers:
  - name: granary
    folder: Granary
    type: file
    allowUiUpdates: false # they are generated; see docs/guides/monitor.md
    options:
      path: /var/lib/grafana/dashboards/granary
