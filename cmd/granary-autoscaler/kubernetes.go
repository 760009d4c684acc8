package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	kerrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
)

// kubernetes is a client for one namespace. It uses untyped objects, because the typed clients of all API groups
// take minutes to compile.
type kubernetes struct {
	client    dynamic.Interface
	namespace string
}

// podNamespace is the file in which Kubernetes provides a pod's namespace.
const podNamespace = "/var/run/secrets/kubernetes.io/serviceaccount/namespace"

// connect returns a Kubernetes client. Outside Kubernetes and without --kubeconfig, it returns nil and no error.
// inside reports whether the client uses the pod's own credentials.
func connect(c config) (k *kubernetes, inside bool, err error) {
	conf, err := rest.InClusterConfig()
	inside = err == nil
	switch {
	case c.kubeconfig != "":
		if conf, err = clientcmd.BuildConfigFromFlags("", c.kubeconfig); err != nil {
			return nil, false, fmt.Errorf("--kubeconfig: %w", err)
		}
		inside = false
	case errors.Is(err, rest.ErrNotInCluster):
		return nil, false, nil
	case err != nil:
		return nil, false, fmt.Errorf("kubernetes: %w", err)
	}

	if c.namespace == "" {
		text, err := os.ReadFile(podNamespace)
		if c.namespace = strings.TrimSpace(string(text)); err != nil || c.namespace == "" {
			return nil, inside, errors.New("--namespace is required")
		}
	}

	conf.Timeout, conf.UserAgent = callTime, "granary-autoscaler"
	client, err := dynamic.NewForConfig(conf)
	if err != nil {
		return nil, inside, fmt.Errorf("kubernetes: %w", err)
	}
	return &kubernetes{client, c.namespace}, inside, nil
}

func (k *kubernetes) workloads(w workload) dynamic.ResourceInterface {
	return k.client.Resource(
		schema.GroupVersionResource{Group: "apps", Version: "v1", Resource: w.resource},
	).Namespace(
		k.namespace,
	)
}

// replicas returns the desired number of pods of a workload.
func (k *kubernetes) replicas(ctx context.Context, w workload) (int, error) {
	scale, err := k.workloads(w).Get(ctx, w.name, metav1.GetOptions{}, "scale")
	if err != nil {
		return 0, fmt.Errorf("kubernetes: %w", err)
	}
	n, _, err := unstructured.NestedInt64(scale.Object, "spec", "replicas")
	return int(n), err
}

// scale changes the number of replicas. It fails if another client has changed it concurrently.
func (k *kubernetes) scale(ctx context.Context, w workload, from, to int) error {
	scale, err := k.workloads(w).Get(ctx, w.name, metav1.GetOptions{}, "scale")
	if err != nil {
		return fmt.Errorf("kubernetes: %w", err)
	}
	if n, _, err := unstructured.NestedInt64(scale.Object, "spec", "replicas"); err != nil || int(n) != from {
		return fmt.Errorf("kubernetes: %s was scaled concurrently by another client", w)
	}
	if err := unstructured.SetNestedField(scale.Object, int64(to), "spec", "replicas"); err != nil {
		return err
	}
	if _, err = k.workloads(w).Update(ctx, scale, metav1.UpdateOptions{}, "scale"); err != nil {
		return fmt.Errorf("kubernetes: %w", err)
	}
	return nil
}

// lease elects one leader among several autoscalers, with a Kubernetes Lease.
type lease struct {
	k        *kubernetes
	name, id string
	lasts    time.Duration // how long it is valid without renewal

	seen   string    // the last renewal by another holder
	seenAt time.Time // when it was seen, by the local clock, because clocks differ
}

func (l *lease) objects() dynamic.ResourceInterface {
	return l.k.client.Resource(
		schema.GroupVersionResource{Group: "coordination.k8s.io", Version: "v1", Resource: "leases"},
	).Namespace(
		l.k.namespace,
	)
}

// hold acquires or renews the lease. It returns false while another autoscaler holds it.
func (l *lease) hold(ctx context.Context, now time.Time) (bool, error) {
	o, err := l.objects().Get(ctx, l.name, metav1.GetOptions{})
	if kerrors.IsNotFound(err) {
		o = &unstructured.Unstructured{Object: map[string]any{"apiVersion": "coordination.k8s.io/v1", "kind": "Lease",
			"metadata": map[string]any{"name": l.name}}}
		l.fill(o, now)
		_, err = l.objects().Create(ctx, o, metav1.CreateOptions{})
		return l.won(err)
	}
	if err != nil {
		return false, fmt.Errorf("kubernetes: %w", err)
	}

	holder, _, _ := unstructured.NestedString(o.Object, "spec", "holderIdentity")
	renewed, _, _ := unstructured.NestedString(o.Object, "spec", "renewTime")
	if holder != l.id && holder != "" {
		if mark := holder + " " + renewed; mark != l.seen {
			l.seen, l.seenAt = mark, now
		}
		if now.Sub(l.seenAt) < l.lasts {
			return false, nil
		}
	}

	l.fill(o, now)
	_, err = l.objects().Update(ctx, o, metav1.UpdateOptions{})
	return l.won(err)
}

// won interprets the result of a write to the lease. A conflict means that another autoscaler was first.
func (l *lease) won(err error) (bool, error) {
	switch {
	case kerrors.IsConflict(err), kerrors.IsAlreadyExists(err):
		return false, nil
	case err != nil:
		return false, fmt.Errorf("kubernetes: %w", err)
	}
	return true, nil
}

func (l *lease) fill(o *unstructured.Unstructured, now time.Time) {
	o.Object["spec"] = map[string]any{
		"holderIdentity":       l.id,
		"leaseDurationSeconds": int64(max(l.lasts/time.Second, 1)),
		"renewTime":            now.UTC().Format("2006-01-02T15:04:05.000000Z07:00"),
	}
}

// release gives up the lease, so that another autoscaler can take over immediately.
func (l *lease) release(ctx context.Context) error {
	o, err := l.objects().Get(ctx, l.name, metav1.GetOptions{})
	if err != nil {
		return err
	}
	if holder, _, _ := unstructured.NestedString(o.Object, "spec", "holderIdentity"); holder != l.id {
		return nil
	}
	o.Object["spec"] = map[string]any{"holderIdentity": ""}
	_, err = l.objects().Update(ctx, o, metav1.UpdateOptions{})
	return err
}
