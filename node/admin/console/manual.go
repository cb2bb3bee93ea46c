package console

import (
	"cmp"
	"errors"
	"io/fs"
	"net/http"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/postroad/postroad/node/admin/manual"
)

func manualSection() section {
	return section{Name: "Manual", Path: manual.Root, Icon: "M12 7c-2-2-5-2-8-2v13c3 0 6 0 8 2 2-2 5-2 8-2V5c-3 0-6 0-8 2v13",
		pages: []page{{pattern: "GET " + manual.Root + "{name...}", load: manualPage}}}
}

func manualPage(r *request) (*content, error) {
	name := cmp.Or(r.PathValue("name"), manual.Contents)
	p, err := r.cfg.Manual.Render(name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, status.Errorf(codes.NotFound, "The manual has no page %s. Choose Manual in the menu to list its pages.", name)
	}
	return &content{title: p.Title, template: "manual", data: p.HTML}, err
}

func (c *Console) manualPicture(w http.ResponseWriter, r *request) {
	name := "pictures/" + r.PathValue("name")
	if !c.cfg.Manual.Has(name) {
		http.NotFound(w, r.Request)
		return
	}
	http.ServeFileFS(w, r.Request, c.cfg.Manual.Files, name)
}
