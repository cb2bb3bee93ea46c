package main

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"
)

type object = map[string]any

// write packs the image with one layer, in the format of `docker save`. Each engine that loads it completes the image's name in its own way.
func (img *image) write(w io.Writer, arch, reference string, date time.Time) error {
	if !strings.Contains(reference, ":") || strings.Contains(reference, "/") {
		return fmt.Errorf("%q is not of the form NAME:TAG", reference)
	}
	var packed bytes.Buffer
	zipper := gzip.NewWriter(&packed)
	unpacked := sha256.New()
	if err := errors.Join(writeTar(io.MultiWriter(zipper, unpacked), img.files, date), zipper.Close()); err != nil {
		return err
	}

	archive := tree{}
	layer := archive.addBlob(packed.Bytes())
	config := archive.addBlob(encode(object{
		"architecture": arch, "os": "linux", "created": date, "config": img.config,
		"rootfs": object{"type": "layers", "diff_ids": []string{fmt.Sprintf("sha256:%x", unpacked.Sum(nil))}},
	}))
	manifest := []object{{"Config": config, "RepoTags": []string{reference}, "Layers": []string{layer}}}
	archive.add("manifest.json", file{content: encode(manifest), mode: 0o644})
	return writeTar(w, archive, date)
}

// addBlob stores content under its digest, and returns the path.
func (t tree) addBlob(content []byte) string {
	path := fmt.Sprintf("blobs/sha256/%x", sha256.Sum256(content))
	t.add(path, file{content: content, mode: 0o644})
	return path
}

func encode(v any) []byte {
	text, _ := json.Marshal(v) // maps, strings and numbers always can be
	return text
}

func writeTar(w io.Writer, files tree, date time.Time) error {
	t := tar.NewWriter(w)
	for _, name := range slices.Sorted(maps.Keys(files)) {
		f := files[name]
		// The writer takes a name that ends in a slash for a folder.
		if err := t.WriteHeader(&tar.Header{Name: name, Size: int64(len(f.content)), Mode: f.mode, Uid: f.uid, Gid: f.gid, ModTime: date}); err != nil {
			return err
		}
		if _, err := t.Write(f.content); err != nil {
			return err
		}
	}
	return t.Close()
}
