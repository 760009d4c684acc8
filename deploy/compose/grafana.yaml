apiVersion: 1
datasources:
  - name: Prometheus
    type: prometheus
    uid: granary-prometheus # a stable id for this data source
    access: proxy
    url: http://prometheus:9090
    jsonData:
      timeInterval: 15s
