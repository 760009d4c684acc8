# The Prometheus that scrapes Granary. Omit this file if Grafana already has that data source.
apiVersion: 1
datasources:
  - name: Prometheus
    type: prometheus
    uid: granary-prometheus
    access: proxy
    url: http://127.0.0.1:9090
    jsonData:
      timeInterval: 15s # must match Prometheus's scrape_interval
