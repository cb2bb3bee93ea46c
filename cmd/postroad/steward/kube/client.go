// Package kube makes the few calls to the API server of Kubernetes that a steward needs. It acts as the
// service account of its pod, and stays within the pod's namespace.
package kube

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// AccountFolder is where Kubernetes mounts the token, the CA and the namespace of a service account.
const AccountFolder = "/var/run/secrets/kubernetes.io/serviceaccount"

const (
	answerWithin = 5 * time.Second
	// maxAnswer is far above the 1.5 MiB that Kubernetes allows an object.
	maxAnswer = 16 << 20
)

// The answers on which callers act.
var (
	ErrNotFound = errors.New("not found")
	// ErrConflict says that the object exists already, or has changed since it was read.
	ErrConflict = errors.New("conflict")
	// ErrForbidden says that the Role, a quota or a policy of the cluster does not allow the call.
	ErrForbidden = errors.New("it is not allowed")
)

// Client is safe for many goroutines.
type Client struct {
	Namespace string

	server, tokenFile string
	http              *http.Client
}

// InCluster returns the client of this pod.
func InCluster() (*Client, error) {
	host := os.Getenv("KUBERNETES_SERVICE_HOST")
	if host == "" {
		return nil, errors.New("this is no pod of Kubernetes, because KUBERNETES_SERVICE_HOST is not set; on other hosts, use 'postroad init' or 'postroad join'")
	}
	return New("https://"+net.JoinHostPort(host, cmp.Or(os.Getenv("KUBERNETES_SERVICE_PORT"), "443")), AccountFolder)
}

// New returns a client for the API server at a URL, with the service account in a folder.
func New(server, account string) (*Client, error) {
	namespace, errNamespace := os.ReadFile(filepath.Join(account, "namespace"))
	ca, errCA := os.ReadFile(filepath.Join(account, "ca.crt"))
	if err := cmp.Or(errNamespace, errCA); err != nil {
		return nil, fmt.Errorf("this container has no service account: %w; use the container steward of the Helm chart", err)
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(ca) {
		return nil, fmt.Errorf("%s holds no certificate", filepath.Join(account, "ca.crt"))
	}
	// The transport has no proxy, because HTTPS_PROXY is meant for the Internet.
	transport := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots, MinVersion: tls.VersionTLS12}}
	return &Client{Namespace: strings.TrimSpace(string(namespace)), server: server, tokenFile: filepath.Join(account, "token"),
		http: &http.Client{Transport: transport, Timeout: answerWithin}}, nil
}

// call sends one request for a resource such as "secrets/NAME". body and answer may be nil.
func (c *Client) call(ctx context.Context, method, resource string, body, answer any) error {
	req, err := c.request(ctx, method, resource, body)
	if err != nil {
		return err
	}
	resp, err := c.http.Do(req)
	if err != nil {
		return fmt.Errorf("the API server of Kubernetes does not answer: %w", err)
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(io.LimitReader(resp.Body, maxAnswer))
	if err == nil && resp.StatusCode/100 != 2 {
		err = refusal(resp, text)
	}
	if err == nil && answer != nil {
		err = json.Unmarshal(text, answer)
	}
	if err != nil {
		return fmt.Errorf("%s %s: %w", method, resource, err)
	}
	return nil
}

func (c *Client) request(ctx context.Context, method, resource string, body any) (*http.Request, error) {
	token, err := os.ReadFile(c.tokenFile) // kubelet replaces it every hour
	if err != nil {
		return nil, err
	}
	var content []byte
	if body != nil {
		if content, err = json.Marshal(body); err != nil {
			return nil, err
		}
	}
	group := "/api/v1"
	if strings.HasPrefix(resource, "statefulsets/") {
		group = "/apis/apps/v1"
	}
	req, err := http.NewRequestWithContext(ctx, method, c.server+group+"/namespaces/"+c.Namespace+"/"+resource, bytes.NewReader(content))
	if err != nil {
		return nil, err
	}
	req.Header.Set("Authorization", "Bearer "+strings.TrimSpace(string(token)))
	req.Header.Set("Accept", "application/json")
	req.Header.Set("Content-Type", "application/json")
	if method == http.MethodPatch {
		req.Header.Set("Content-Type", "application/merge-patch+json")
	}
	req.Header.Set("User-Agent", "postroad")
	return req, nil
}

// refusal believes a missing object only from a Status of the API server. A 404 of a proxy must not pass for a deleted volume.
func refusal(resp *http.Response, text []byte) error {
	var status struct{ Reason, Message string }
	_ = json.Unmarshal(text, &status) // a proxy may answer with anything
	switch status.Reason {
	case "NotFound":
		return ErrNotFound
	case "AlreadyExists", "Conflict":
		return ErrConflict
	case "Forbidden":
		return fmt.Errorf("%w: %s", ErrForbidden, status.Message)
	}
	return errors.New(cmp.Or(status.Message, resp.Status))
}
