package main

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"iter"
	"maps"
	"os"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"
	"sigs.k8s.io/yaml"

	"github.com/postroad/postroad/internal/nameless"
	"github.com/postroad/postroad/node/admin/client"
	"github.com/postroad/postroad/node/mail"
	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
)

// searchInPages prints any number of events. --timeout is for each page.
func (c *cli) searchInPages(req *trackingv1.SearchRequest) error {
	search := func(req *trackingv1.SearchRequest) (*trackingv1.SearchResponse, error) {
		ctx, cancel := context.WithTimeout(c.cmd.Context(), c.timeout)
		defer cancel()
		return client.Search(ctx, c.conn, req)
	}
	var stack pageStack
	defer stack.close()
	sum := &trackingv1.SearchResponse{Missing: map[string]string{}, Incomplete: map[string]string{}}
	for page, err := range client.EventPages(req, search) {
		if err != nil {
			return err
		}
		maps.Copy(sum.Missing, page.GetMissing())
		maps.Copy(sum.Incomplete, page.GetIncomplete())
		sum.Limited = page.GetLimited()
		if stack.top == nil { // the first page is asked for the whole period
			sum.Removed = page.GetRemoved()
		}
		if err := stack.push(page); err != nil {
			return fmt.Errorf("%w; the events wait in a temporary file, so set TMPDIR to a folder with room, or lower --limit", err)
		}
	}
	if len(stack.sizes) == 0 {
		sum.Events = stack.top.GetEvents()
		return cmp.Or(c.answerTable(searchAnswer(req, sum), searchTable(req, sum)), c.searchGaps(sum, sum.GetLimited()))
	}
	if c.structured() {
		return cmp.Or(c.printEventPages(searchAnswer(req, sum), stack.pages()), c.searchGaps(sum, sum.GetLimited()))
	}
	return cmp.Or(c.printEventTables(req, stack.pages()), c.searchGaps(sum, sum.GetLimited()))
}

// searchAnswer gives -o json the same fields for a search, whatever its limit.
func searchAnswer(req *trackingv1.SearchRequest, m *trackingv1.SearchResponse) proto.Message {
	if findSuffices(req) {
		return &trackingv1.FindResponse{Events: m.GetEvents(), Missing: m.GetMissing(), Incomplete: m.GetIncomplete(), Removed: m.GetRemoved()}
	}
	return m
}

// printEventTables prints one heading, and aligns each page by itself.
func (p *printer) printEventTables(req *trackingv1.SearchRequest, pages iter.Seq2[*trackingv1.SearchResponse, error]) error {
	headed := false
	for page, err := range pages {
		if err != nil {
			return err
		}
		var text bytes.Buffer
		if err := p.printTable(&text, searchTable(req, page)); err != nil {
			return err
		}
		if headed && p.format != "name" {
			_, _ = text.ReadBytes('\n')
		}
		if _, err := text.WriteTo(p.out); err != nil {
			return err
		}
		headed = true
	}
	return nil
}

// printEventPages prints an answer as JSON or YAML, with the events of the pages in its empty list of events, which is its first field.
func (p *printer) printEventPages(answer proto.Message, pages iter.Seq2[*trackingv1.SearchResponse, error]) error {
	var frame, text bytes.Buffer
	if _, err := p.message(&frame, answer); err != nil {
		return err
	}
	head, tail, _ := bytes.Cut(frame.Bytes(), []byte("[]"))
	asYAML := !bytes.HasPrefix(head, []byte("{")) // see document for YAML that stays JSON
	begin := string(head) + "["
	separator := "\n    "
	end := "\n  ]"
	if asYAML {
		begin = strings.TrimSpace(string(head))
		separator = "\n"
		end = ""
	}
	text.WriteString(begin)
	for page, err := range pages {
		if err != nil {
			return err
		}
		for _, e := range page.GetEvents() {
			item, err := listItem(e, asYAML)
			if err != nil {
				return err
			}
			text.WriteString(separator)
			text.Write(item)
			if !asYAML {
				separator = ",\n    "
			}
		}
		if _, err := text.WriteTo(p.out); err != nil {
			return err
		}
	}
	_, err := fmt.Fprintf(p.out, "%s%s", end, tail)
	return err
}

// listItem formats an event as an element of a list, without the last line break. Characters that a terminal would obey are escaped.
func listItem(e *trackingv1.Event, asYAML bool) ([]byte, error) {
	b, err := forPrograms().Marshal(e)
	if err != nil {
		return nil, err
	}
	switch shown := mail.Visible(b); {
	case !asYAML:
		return bytes.ReplaceAll(shown, []byte("\n"), []byte("\n    ")), nil
	case !bytes.Equal(shown, b):
		return append([]byte("- "), bytes.ReplaceAll(shown, []byte("\n"), []byte("\n  "))...), nil
	}
	b, err = yaml.JSONToYAML(slices.Concat([]byte("["), b, []byte("]")))
	return bytes.TrimSuffix(b, []byte("\n")), err
}

// pageStack reverses the order of pages, which come newest first and are printed oldest first. All
// pages but the top one wait in a file without a name, because postroadctl often runs beside a node.
type pageStack struct {
	top   *trackingv1.SearchResponse
	file  *os.File
	sizes []int
	end   int64
}

func (s *pageStack) push(page *trackingv1.SearchResponse) (err error) {
	below := s.top
	s.top = page
	if below == nil {
		return nil
	}
	if s.file == nil {
		if s.file, err = nameless.Create("", "postroadctl-events-"); err != nil {
			return err
		}
	}
	b, err := proto.Marshal(below)
	if err == nil {
		_, err = s.file.Write(b)
	}
	s.sizes = append(s.sizes, len(b))
	s.end = s.end + int64(len(b))
	return err
}

// pages returns the pages from the top down.
func (s *pageStack) pages() iter.Seq2[*trackingv1.SearchResponse, error] {
	return func(yield func(*trackingv1.SearchResponse, error) bool) {
		if !yield(s.top, nil) {
			return
		}
		at := s.end
		for _, size := range slices.Backward(s.sizes) {
			at -= int64(size)
			b := make([]byte, size)
			page := &trackingv1.SearchResponse{}
			_, err := s.file.ReadAt(b, at)
			if !yield(page, cmp.Or(err, proto.Unmarshal(b, page))) {
				return
			}
		}
	}
}

func (s *pageStack) close() {
	if s.file != nil {
		_ = s.file.Close()
	}
}
