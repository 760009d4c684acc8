package chart

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"granary.dev/granary/tools/kube"
)

// pod is what a kubelet needs to know of one.
type pod struct {
	Metadata struct{ Name string }
	Spec     struct {
		SecurityContext struct{ RunAsUser, RunAsGroup, FSGroup int }
		Containers      []container
		Volumes         []struct {
			Name      string
			ConfigMap *struct{ Name string }
			Secret    *struct {
				SecretName string
				Items      []struct{ Key, Path string }
			}
			EmptyDir *struct{}
		}
	}
}

type container struct {
	Name, Image   string
	Command, Args []string
	Env           []struct {
		Name, Value string
		ValueFrom   struct {
			FieldRef                      struct{ FieldPath string }
			SecretKeyRef, ConfigMapKeyRef struct{ Name, Key string }
		}
	}
	VolumeMounts []struct{ Name, MountPath string }
	Ports        []struct {
		Name          string
		ContainerPort int
	}
	LivenessProbe, ReadinessProbe struct {
		HTTPGet struct {
			Path, Scheme string
			Port         any // a name or a number
		}
	}
}

// kubelet runs the containers of pods as processes of this machine, when it is root as the users
// that they are to be, who get the volumes by their group. Each pod has an address of
// the loopback network for itself. What stands for paths and names in a container is replaced:
// mounted folders by others, services by addresses.
type kubelet struct {
	*testing.T
	api      *kube.Cluster
	program  string            // what the image starts
	services map[string]string // host:port that a pod knows → where it is
	pods     int
}

// process is the container of a pod.
type process struct {
	pod, ip string
	log     string // file
	spec    *pod
	one     container
	cmd     *exec.Cmd
	ended   chan struct{}
}

// listens are addresses without a host, of which each pod has its own.
var listens = regexp.MustCompile(`(?m): :(\d+)$`)

// run starts a pod that the API has.
func (k *kubelet) run(name string) *process {
	k.Helper()
	var p pod
	kube.Await(k, "there is "+name, func(ctx context.Context) bool {
		return k.api.Do(ctx, http.MethodGet, "/api/v1/namespaces/"+namespace+"/pods/"+name, nil, &p) == nil
	})

	ip := k.nextIP()
	k.pods++
	one, root := p.Spec.Containers[0], openFolder(k)
	out := &process{
		pod:   name,
		ip:    ip,
		log:   filepath.Join(root, "log"),
		spec:  &p,
		one:   one,
		ended: make(chan struct{}),
	}
	replace := k.mount(&p, root, out.ip)
	env := k.environment(&p, out.ip)
	for name, value := range env {
		replace = append(replace, "$("+name+")", value)
	}
	args := one.Args
	for i := range args {
		args[i] = strings.NewReplacer(replace...).Replace(args[i])
	}
	out.cmd = exec.Command(k.program, args...)
	out.cmd.Env = []string{"PATH=/none", "HF_HUB_OFFLINE=1"}
	for name, value := range env {
		out.cmd.Env = append(out.cmd.Env, name+"="+strings.NewReplacer(replace...).Replace(value))
	}
	log, err := os.Create(out.log)
	if err != nil {
		k.Fatal(err)
	}
	defer log.Close()
	out.cmd.Stdout = log
	out.cmd.Stderr = log
	out.cmd.SysProcAttr = attributes(p.Spec.SecurityContext.RunAsUser, p.Spec.SecurityContext.RunAsGroup)
	if err := out.cmd.Start(); err != nil {
		k.Fatal(err)
	}
	go func() {
		_ = out.cmd.Wait() // the test looks at its state
		close(out.ended)
	}()
	k.Cleanup(func() {
		_ = out.cmd.Process.Kill()
		<-out.ended
		if k.Failed() {
			text, _ := os.ReadFile(out.log)
			k.Logf("%s said:\n%s", name, text[max(0, len(text)-4000):])
		}
	})
	return out
}

// refresh gives a running pod the current content of its Secrets.
func (k *kubelet) refresh(p *process) { k.mount(p.spec, filepath.Dir(p.log), p.ip) }

// stop ends pods gracefully, all at once.
func (k *kubelet) stop(pods ...*process) {
	k.Helper()
	for _, p := range pods {
		check(k, p.cmd.Process.Signal(syscall.SIGTERM))
	}
	for _, p := range pods {
		<-p.ended
	}
}

// nextIP is the address that the next pod will get.
func (k *kubelet) nextIP() string { return fmt.Sprintf("127.0.10.%d", k.pods+1) }

// mount makes the folders that the container sees, and tells where they are.
func (k *kubelet) mount(p *pod, root, ip string) (replace []string) {
	k.Helper()
	for _, m := range p.Spec.Containers[0].VolumeMounts {
		replace = append(replace, m.MountPath, filepath.Join(root, m.Name))
	}
	for from, to := range k.services {
		replace = append(replace, from, to)
	}
	in := strings.NewReplacer(replace...)
	for _, v := range p.Spec.Volumes {
		dir := filepath.Join(root, v.Name)
		if err := os.MkdirAll(dir, 0o770); err != nil {
			k.Fatal(err)
		}
		k.give(dir, 0o770, p.Spec.SecurityContext.FSGroup)
		files := map[string][]byte{}
		switch {
		case v.ConfigMap != nil:
			var c struct{ Data map[string]string }
			k.get("configmaps", v.ConfigMap.Name, &c)
			for name, text := range c.Data {
				files[name] = []byte(listens.ReplaceAllString(in.Replace(text), ": "+ip+":$1"))
			}
		case v.Secret != nil:
			files = k.secret(v.Secret.SecretName)
			if len(v.Secret.Items) > 0 {
				all := files
				files = map[string][]byte{}
				for _, i := range v.Secret.Items {
					if all[i.Key] == nil {
						k.Fatalf("%s needs %s of the secret %s", p.Metadata.Name, i.Key, v.Secret.SecretName)
					}
					files[i.Path] = all[i.Key]
				}
			}
		case v.EmptyDir == nil:
			k.Fatalf("volume %s is of a kind that the test does not know", v.Name)
		}
		for name, text := range files {
			// A running process must never see half a file.
			staged := filepath.Join(root, "staged")
			check(k, os.WriteFile(staged, text, 0o400))
			k.give(staged, 0o440, p.Spec.SecurityContext.FSGroup)
			check(k, os.Rename(staged, filepath.Join(dir, name)))
		}
	}
	return replace
}

// give lets a group use a file, as volumes with an fsGroup do. Only root can.
func (k *kubelet) give(path string, mode os.FileMode, group int) {
	k.Helper()
	if os.Geteuid() != 0 {
		return
	}
	if err := errors.Join(os.Chown(path, 0, group), os.Chmod(path, mode)); err != nil {
		k.Fatal(err)
	}
}

// openFolder is a folder for a test that other users can enter.
func openFolder(t testing.TB) string {
	t.Helper()
	dir, err := os.MkdirTemp("", "granary-chart-")
	if err == nil {
		err = os.Chmod(dir, 0o755)
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := os.RemoveAll(dir); err != nil {
			t.Error(err)
		}
	})
	return dir
}

func (k *kubelet) environment(p *pod, ip string) map[string]string {
	k.Helper()
	env := map[string]string{"GRANARY_MODELS_DIR": "/var/lib/granary/models"} // as in the image
	for _, e := range p.Spec.Containers[0].Env {
		switch from := e.ValueFrom; {
		case from.FieldRef.FieldPath == "metadata.name":
			e.Value = p.Metadata.Name
		case from.FieldRef.FieldPath == "status.podIP":
			e.Value = ip
		case from.ConfigMapKeyRef.Name != "":
			var c struct{ Data map[string]string }
			k.get("configmaps", from.ConfigMapKeyRef.Name, &c)
			if e.Value = c.Data[from.ConfigMapKeyRef.Key]; e.Value == "" {
				k.Fatalf("%s needs %v", p.Metadata.Name, from.ConfigMapKeyRef)
			}
		case from.SecretKeyRef.Name != "":
			value, ok := k.secret(from.SecretKeyRef.Name)[from.SecretKeyRef.Key]
			if !ok {
				k.Fatalf("%s needs %s of the secret %s", p.Metadata.Name, from.SecretKeyRef.Key, from.SecretKeyRef.Name)
			}
			e.Value = string(value)
		}
		env[e.Name] = e.Value
	}
	return env
}

func (k *kubelet) get(kind, name string, into any) {
	k.Helper()
	if err := k.api.Do(
		k.Context(),
		http.MethodGet,
		"/api/v1/namespaces/"+namespace+"/"+kind+"/"+name,
		nil,
		into,
	); err != nil {
		k.Fatal(err)
	}
}

func (k *kubelet) secret(name string) map[string][]byte {
	k.Helper()
	var s struct{ Data map[string]string }
	k.get("secrets", name, &s)
	out := map[string][]byte{}
	for key, value := range s.Data {
		text, err := base64.StdEncoding.DecodeString(value)
		if err != nil {
			k.Fatal(err)
		}
		out[key] = text
	}
	return out
}

// probe asks as a kubelet does, and gives the status.
func (k *kubelet) probe(ctx context.Context, p *process, ready bool) int {
	get := p.one.LivenessProbe.HTTPGet
	if ready {
		get = p.one.ReadinessProbe.HTTPGet
	}
	req, err := http.NewRequestWithContext(
		ctx,
		http.MethodGet,
		strings.ToLower(get.Scheme)+"://"+p.address(fmt.Sprint(get.Port))+get.Path,
		http.NoBody,
	)
	if err != nil {
		k.Error(err)
		return 0
	}
	client := &http.Client{Timeout: 5 * time.Second}
	defer client.CloseIdleConnections()
	r, err := client.Do(req)
	if err != nil {
		return 0
	}
	_ = r.Body.Close()
	return r.StatusCode
}

// address is where a port of the container is, by its name.
func (p *process) address(port string) string {
	for _, at := range p.one.Ports {
		if at.Name == port {
			return net.JoinHostPort(p.ip, strconv.Itoa(at.ContainerPort))
		}
	}
	return net.JoinHostPort(p.ip, port)
}

// awaitReady waits until the pod should get requests, and fails when its process ends before.
func (k *kubelet) awaitReady(p *process) {
	k.Helper()
	kube.Await(k, p.pod+" is ready", func(ctx context.Context) bool {
		select {
		case <-p.ended:
			k.Fatalf("%s ended: %v", p.pod, p.cmd.ProcessState)
		default:
		}
		return k.probe(ctx, p, true) == http.StatusOK
	})
	if status := k.probe(k.Context(), p, false); status != http.StatusOK {
		k.Errorf("%s lives, and its probe says %d", p.pod, status)
	}
}
