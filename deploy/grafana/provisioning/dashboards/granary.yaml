# Grafana reads the dashboards from this folder, and again when they change.
apiVersion: 1
providers:
  - name: granary
    folder: Granary
    type: file
    allowUiUpdates: false # change them in their source, see docs/guides/monitor.md
    options:
      path: /var/lib/grafana/dashboards/granary
