package kube

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/url"
	"time"
)

// Metadata is the part of an object's metadata that a steward reads or has to write back.
type Metadata struct {
	Name              string            `json:"name,omitempty"`
	UID               string            `json:"uid,omitempty"`
	ResourceVersion   string            `json:"resourceVersion,omitempty"`
	CreationTimestamp time.Time         `json:"creationTimestamp,omitzero"`
	DeletionTimestamp string            `json:"deletionTimestamp,omitempty"`
	Labels            map[string]string `json:"labels,omitempty"`
	Annotations       map[string]string `json:"annotations,omitempty"`
	Finalizers        []string          `json:"finalizers,omitempty"`
	OwnerReferences   []map[string]any  `json:"ownerReferences,omitempty"`
}

// Secret is a Secret.
type Secret struct {
	Metadata Metadata          `json:"metadata"`
	Data     map[string][]byte `json:"data,omitempty"`
}

// ConfigMap is a ConfigMap.
type ConfigMap struct {
	Data map[string]string `json:"data"`
}

// StatefulSet is a StatefulSet.
type StatefulSet struct {
	Metadata Metadata `json:"metadata"`
	Spec     struct {
		Replicas    int    `json:"replicas"`
		ServiceName string `json:"serviceName"`
		Template    Pod    `json:"template"`
	} `json:"spec"`
}

// Pod is a Pod or the template of one. Its spec stays as the API server has written it.
type Pod struct {
	Metadata Metadata                   `json:"metadata"`
	Spec     map[string]json.RawMessage `json:"spec"`
	Status   struct {
		Phase string `json:"phase,omitempty"`
	} `json:"status,omitzero"`
}

// Ended reports whether the containers of a pod will not run again, as after an eviction.
func (p Pod) Ended() bool { return p.Status.Phase == "Failed" || p.Status.Phase == "Succeeded" }

// Claim is a PersistentVolumeClaim.
type Claim struct {
	Metadata Metadata `json:"metadata"`
}

// get returns nil for an object that does not exist.
func get[T any](ctx context.Context, c *Client, resource string) (*T, error) {
	object := new(T)
	switch err := c.call(ctx, http.MethodGet, resource, nil, object); {
	case errors.Is(err, ErrNotFound):
		return nil, nil
	case err != nil:
		return nil, err
	}
	return object, nil
}

// Secret returns nil if there is none of that name.
func (c *Client) Secret(ctx context.Context, name string) (*Secret, error) {
	return get[Secret](ctx, c, "secrets/"+name)
}

// ConfigMap returns nil if there is none of that name.
func (c *Client) ConfigMap(ctx context.Context, name string) (*ConfigMap, error) {
	return get[ConfigMap](ctx, c, "configmaps/"+name)
}

// StatefulSet returns nil if there is none of that name.
func (c *Client) StatefulSet(ctx context.Context, name string) (*StatefulSet, error) {
	return get[StatefulSet](ctx, c, "statefulsets/"+name)
}

// Pod returns nil if there is none of that name.
func (c *Client) Pod(ctx context.Context, name string) (*Pod, error) {
	return get[Pod](ctx, c, "pods/"+name)
}

// Claim returns nil if there is none of that name.
func (c *Client) Claim(ctx context.Context, name string) (*Claim, error) {
	return get[Claim](ctx, c, "persistentvolumeclaims/"+name)
}

// Pods returns the pods that have a label with this value.
func (c *Client) Pods(ctx context.Context, label, value string) ([]Pod, error) {
	var list struct{ Items []Pod }
	err := c.call(ctx, http.MethodGet, "pods?labelSelector="+url.QueryEscape(label+"="+value), nil, &list)
	return list.Items, err
}

// PutSecret creates a Secret that has no ResourceVersion, and otherwise replaces exactly that version.
// It fails with [ErrConflict] if somebody else was faster.
func (c *Client) PutSecret(ctx context.Context, s Secret) (*Secret, error) {
	stored := new(Secret)
	if s.Metadata.ResourceVersion == "" {
		return stored, c.call(ctx, http.MethodPost, "secrets", s, stored)
	}
	return stored, c.call(ctx, http.MethodPut, "secrets/"+s.Metadata.Name, s, stored)
}

// PatchConfigMap sets the keys that m has, and leaves the rest of the ConfigMap alone.
func (c *Client) PatchConfigMap(ctx context.Context, name string, m ConfigMap) error {
	return c.call(ctx, http.MethodPatch, "configmaps/"+name, m, nil)
}

// CreatePod fails with [ErrConflict] if the name is taken.
func (c *Client) CreatePod(ctx context.Context, p Pod) error {
	return c.call(ctx, http.MethodPost, "pods", p, nil)
}

// DeletePod deletes exactly this pod, and never a later one of the same name.
func (c *Client) DeletePod(ctx context.Context, p Pod) error {
	options := map[string]any{"preconditions": map[string]string{"uid": p.Metadata.UID}}
	err := c.call(ctx, http.MethodDelete, "pods/"+p.Metadata.Name, options, nil)
	if errors.Is(err, ErrNotFound) || errors.Is(err, ErrConflict) {
		return nil
	}
	return err
}
