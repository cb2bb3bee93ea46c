//go:build integration

package pods

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"path"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
)

// object is a resource of Kubernetes, as JSON has it.
type object = map[string]any

// field returns a nested field, or the zero value.
func field[T any](o object, names ...string) (value T) {
	for _, name := range names[:len(names)-1] {
		o, _ = o[name].(object)
	}
	value, _ = o[names[len(names)-1]].(T)
	return value
}

// apiServer has the calls of Kubernetes that the chart's Role allows, with their rules for versions and names.
type apiServer struct {
	mu      sync.Mutex
	objects map[string]object // by a path such as secrets/NAME
	version int
	// noPods takes away what the value rbac.createPods gives.
	noPods atomic.Bool
}

const token = "token-of-the-service-account"

// get returns a copy, or nil.
func (a *apiServer) get(name string) (o object) {
	a.mu.Lock()
	defer a.mu.Unlock()
	text, _ := json.Marshal(a.objects[name])
	_ = json.Unmarshal(text, &o)
	return o
}

func (a *apiServer) put(name string, o object) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.store(name, o)
}

func (a *apiServer) remove(name string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	delete(a.objects, name)
}

func (a *apiServer) store(name string, o object) {
	a.version++
	meta := object{"name": path.Base(name), "uid": "uid-" + strconv.Itoa(a.version)}
	maps.Copy(meta, field[object](o, "metadata"))
	meta["resourceVersion"] = strconv.Itoa(a.version)
	o["metadata"] = meta
	a.objects[name] = o
}

func (a *apiServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var body object
	_ = json.NewDecoder(r.Body).Decode(&body)
	a.mu.Lock()
	defer a.mu.Unlock()
	code, answer := a.answer(r, body)
	w.WriteHeader(code)
	_ = json.NewEncoder(w).Encode(answer)
}

func refuse(code int, reason string) (int, object) {
	return code, object{"kind": "Status", "reason": reason, "message": reason}
}

func (a *apiServer) answer(r *http.Request, body object) (int, object) {
	group, name, _ := strings.Cut(r.URL.Path, "/namespaces/"+namespace+"/")
	kind, _, named := strings.Cut(name, "/")
	if !named {
		name += "/" + field[string](body, "metadata", "name")
	}
	call := fmt.Sprint(r.Method, " ", group, " ", kind)
	allowed := []string{"GET /apis/apps/v1 statefulsets", "GET /api/v1 configmaps", "GET /api/v1 persistentvolumeclaims",
		"GET /api/v1 secrets", "POST /api/v1 secrets", "PUT /api/v1 secrets", "GET /api/v1 pods"}
	if !a.noPods.Load() {
		allowed = append(allowed, "POST /api/v1 pods", "DELETE /api/v1 pods")
	}
	if name == caConfigMap {
		allowed = append(allowed, "PATCH /api/v1 configmaps")
	}
	stored := a.objects[name]
	switch {
	case r.Header.Get("Authorization") != "Bearer "+token || !slices.Contains(allowed, call):
		return refuse(http.StatusForbidden, "Forbidden")
	case r.Method == http.MethodGet && !named:
		return http.StatusOK, object{"items": a.labelled(kind, r.URL.Query().Get("labelSelector"))}
	case r.Method == http.MethodPost && stored != nil:
		return refuse(http.StatusConflict, "AlreadyExists")
	case r.Method != http.MethodPost && stored == nil:
		return refuse(http.StatusNotFound, "NotFound")
	case r.Method == http.MethodPut && field[string](body, "metadata", "resourceVersion") != field[string](stored, "metadata", "resourceVersion"),
		r.Method == http.MethodDelete && field[string](body, "preconditions", "uid") != field[string](stored, "metadata", "uid"):
		return refuse(http.StatusConflict, "Conflict")
	case r.Method == http.MethodDelete:
		field[object](stored, "metadata")["deletionTimestamp"] = "2030-01-01T00:00:00Z"
	case r.Method == http.MethodPatch:
		stored["data"] = body["data"]
		a.store(name, stored)
	case r.Method != http.MethodGet:
		a.store(name, body)
	}
	return http.StatusOK, a.objects[name]
}

func (a *apiServer) labelled(kind, selector string) (found []object) {
	label, value, _ := strings.Cut(selector, "=")
	for name, o := range a.objects {
		if path.Dir(name) == kind && field[string](o, "metadata", "labels", label) == value {
			found = append(found, o)
		}
	}
	return found
}
