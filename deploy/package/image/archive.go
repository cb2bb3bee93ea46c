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

// write packs the image as an OCI layout with one layer, and adds the manifest.json that Docker before version 25 needs.
func (img *image) write(w io.Writer, arch, reference string, date time.Time) error {
	_, tag, found := strings.Cut(reference, ":")
	if !found || strings.Contains(reference, "/") {
		return fmt.Errorf("%q is not of the form NAME:TAG", reference)
	}
	var packed bytes.Buffer
	zipper := gzip.NewWriter(&packed)
	unpacked := sha256.New()
	if err := errors.Join(writeTar(io.MultiWriter(zipper, unpacked), img.files, date), zipper.Close()); err != nil {
		return err
	}

	archive := tree{}
	layer := archive.addBlob("layer.v1.tar+gzip", packed.Bytes())
	config := archive.addBlob("config.v1+json", encode(object{
		"architecture": arch, "os": "linux", "created": date, "config": img.config,
		"rootfs": object{"type": "layers", "diff_ids": []string{fmt.Sprintf("sha256:%x", unpacked.Sum(nil))}},
	}))
	manifest := archive.addBlob("manifest.v1+json", encode(object{
		"schemaVersion": 2, "mediaType": mediaTypes + "manifest.v1+json", "config": config, "layers": []descriptor{layer},
	}))
	manifest.Platform = object{"architecture": arch, "os": "linux"}
	// The kubelet looks for an image without a registry under Docker's long name.
	manifest.Annotations = object{"io.containerd.image.name": "docker.io/library/" + reference, "org.opencontainers.image.ref.name": tag}
	for name, content := range map[string]any{
		"oci-layout":    object{"imageLayoutVersion": "1.0.0"},
		"index.json":    object{"schemaVersion": 2, "mediaType": mediaTypes + "index.v1+json", "manifests": []descriptor{manifest}},
		"manifest.json": []object{{"Config": config.path(), "RepoTags": []string{reference}, "Layers": []string{layer.path()}}},
	} {
		archive.add(name, file{content: encode(content), mode: 0o644})
	}
	return writeTar(w, archive, date)
}

const mediaTypes = "application/vnd.oci.image."

type descriptor struct {
	MediaType   string `json:"mediaType"`
	Digest      string `json:"digest"`
	Size        int    `json:"size"`
	Platform    object `json:"platform,omitempty"`
	Annotations object `json:"annotations,omitempty"`
}

func (d descriptor) path() string { return "blobs/" + strings.Replace(d.Digest, ":", "/", 1) }

func (t tree) addBlob(mediaType string, content []byte) descriptor {
	d := descriptor{MediaType: mediaTypes + mediaType, Digest: fmt.Sprintf("sha256:%x", sha256.Sum256(content)), Size: len(content)}
	t.add(d.path(), file{content: content, mode: 0o644})
	return d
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
