// SPDX-License-Identifier: Apache-2.0

//go:build linux

package speaker

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"reflect"
	"slices"

	"github.com/heraldlb/herald/internal/core/model"
)

// chunkLength is the average number of Services in a chunk.
const chunkLength = 32

// encoder writes the format of the saved file. It encodes only the chunks that have changed since its last call,
// because encoding all Services costs more than planning them. The zero value is ready to use.
type encoder struct {
	// chunks are those of the last call, by their first Service.
	chunks map[model.ServiceKey]chunk
}

// chunk is a run of consecutive Services, and their gzip stream. A gzip file may consist of any number of streams.
type chunk struct {
	services []model.Service
	stream   []byte
}

// encode returns the input as gzipped JSON, without passwords. BGPPeers with spec.password are left out, because the
// speaker must not connect to them without it. Those with a Secret stay: their sessions wait until the API server
// returns the Secret.
//
// The Services follow as separate JSON values. They must never be modified afterwards.
func (e *encoder) encode(input planInput) ([]byte, error) {
	s := *input.Snapshot
	s.Peers = slices.DeleteFunc(slices.Clone(s.Peers), func(p model.Peer) bool { return p.Password != "" })
	rest := s.Services
	s.Services = nil
	input.Snapshot = &s
	z := gzip.NewWriter(nil) // small, and with a checksum
	header := savedHeader{Version: savedVersion, Boot: currentBoot(), ServiceCount: len(rest), planInput: input}
	file, err := compress(z, []savedHeader{header})
	if err != nil {
		return nil, err
	}
	chunks := make(map[model.ServiceKey]chunk, len(e.chunks))
	for len(rest) > 0 {
		services := firstChunk(rest)
		rest = rest[len(services):]
		last := e.chunks[services[0].Key]
		stream := last.stream
		if !reflect.DeepEqual(services, last.services) {
			if stream, err = compress(z, services); err != nil {
				return nil, err
			}
		}
		chunks[services[0].Key] = chunk{services: services, stream: stream}
		file = append(file, stream...)
	}
	e.chunks = chunks
	return file, nil
}

// firstChunk returns the Services of the first chunk. Their IDs decide where it ends, so that adding or deleting a
// Service does not shift the other chunks.
func firstChunk(services []model.Service) []model.Service {
	n := 1
	for n < len(services) && services[n].ID%chunkLength != 0 {
		n++
	}
	return services[:n]
}

// compress returns one gzip stream of JSON values. It resets z, which is too large to allocate for each stream.
func compress[T any](z *gzip.Writer, values []T) ([]byte, error) {
	var stream bytes.Buffer
	z.Reset(&stream)
	out := json.NewEncoder(z)
	var err error
	for i := 0; err == nil && i < len(values); i++ {
		err = out.Encode(&values[i])
	}
	err = errors.Join(err, z.Close())
	return stream.Bytes(), err
}
