// Package backtest replays a month of load against the rules and forecasts of package scaling, and against the
// Kubernetes HorizontalPodAutoscaler. It measures the cost of each, and how often it misses the latency target.
package backtest
