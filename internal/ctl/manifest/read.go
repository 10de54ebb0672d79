// SPDX-License-Identifier: Apache-2.0

// Package manifest finds out what applying manifests would store. It works on a snapshot of the cluster and sends no
// requests, so the result does not depend on the user's permissions, or on whether the snapshot is from a dump.
//
//	files --Read--> objects --Preview--> Changes
package manifest

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	utiljson "k8s.io/apimachinery/pkg/util/json"

	"github.com/heraldlb/herald/internal/ctl/input"
)

// ReadPath returns the objects in a file or, as kubectl does, in the JSON and YAML files of a directory.
func ReadPath(root string, recursive bool) (objects []*unstructured.Unstructured, err error) {
	info, err := os.Stat(root)
	if err != nil {
		return nil, err
	}
	if !info.IsDir() {
		return readFile(root)
	}
	err = fs.WalkDir(os.DirFS(root), ".", func(path string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && path != "." && !recursive:
			return fs.SkipDir
		case entry.IsDir() || !slices.Contains([]string{".json", ".yaml", ".yml"}, filepath.Ext(path)):
			return nil
		}
		more, err := readFile(filepath.Join(root, path))
		objects = append(objects, more...)
		return err
	})
	return objects, err
}

func readFile(path string) ([]*unstructured.Unstructured, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return Read(f, path)
}

// Read returns the objects in a stream of JSON or YAML documents. A List is replaced by its items. The name of the
// stream is for errors.
func Read(r io.Reader, name string) (objects []*unstructured.Unstructured, err error) {
	text, err := input.ReadText(r)
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", name, err)
	}
	number := 0
	for document, err := range input.Documents(text) {
		number++
		if err == nil && !input.IsEmpty(document) {
			objects, err = appendDocument(objects, document)
		}
		if err != nil {
			return nil, fmt.Errorf("%s, document %d: %w", name, number, err)
		}
	}
	return objects, nil
}

func appendDocument(objects []*unstructured.Unstructured, encoded []byte) ([]*unstructured.Unstructured, error) {
	var document any
	if err := utiljson.Unmarshal(encoded, &document); err != nil {
		return nil, err
	}
	return appendObject(objects, document)
}

// appendObject appends an object, or the items of a List.
func appendObject(objects []*unstructured.Unstructured, value any) (_ []*unstructured.Unstructured, err error) {
	fields, _ := value.(map[string]any)
	obj := &unstructured.Unstructured{Object: fields}
	if obj.GetAPIVersion() == "" || obj.GetKind() == "" {
		// The library's error would quote the object, which may contain a password.
		return nil, errors.New("not a Kubernetes object: apiVersion or kind is missing")
	}
	items, isList := fields["items"].([]any)
	if !isList {
		return append(objects, obj), nil
	}
	for i, item := range items {
		// In the API server's own lists, such as a ServiceList, the items have no type.
		if item, isObject := item.(map[string]any); isObject && item["apiVersion"] == nil && item["kind"] == nil {
			item["apiVersion"], item["kind"] = obj.GetAPIVersion(), strings.TrimSuffix(obj.GetKind(), "List")
		}
		if objects, err = appendObject(objects, item); err != nil {
			return nil, fmt.Errorf("items[%d]: %w", i, err)
		}
	}
	return objects, nil
}
