package main

// The calls that only read: files, the members of etcd, and the kubeconfig.

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/siderolabs/talos/pkg/machinery/api/common"
	machineapi "github.com/siderolabs/talos/pkg/machinery/api/machine"
	"github.com/siderolabs/talos/pkg/machinery/constants"
	"github.com/siderolabs/talos/pkg/machinery/resources/runtime"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/emptypb"
)

var errMaintenance = status.Error(codes.Unimplemented, "API is not implemented in maintenance mode")

// path returns where this computer has a path of the machine. Only /var exists.
func (m *machine) path(onMachine string) string {
	return filepath.Join(m.varFolder, strings.TrimPrefix(filepath.Clean("/"+onMachine), "/var"))
}

func (m *machine) hasEtcdData() bool {
	entries, _ := os.ReadDir(m.path(constants.EtcdDataPath))

	return len(entries) > 0
}

func (m *machine) List(in *machineapi.ListRequest, out machineapi.MachineService_ListServer) error {
	if m.config() == nil {
		return errMaintenance
	}

	entries, err := os.ReadDir(m.path(in.GetRoot()))
	if err != nil {
		// apid puts the error of a node into the metadata of a reply.
		metadata := m.metadata()
		metadata.Error = status.Errorf(codes.Unknown, "lstat %s: %s", in.GetRoot(), errors.Unwrap(err)).Error()

		return out.Send(&machineapi.FileInfo{Metadata: metadata})
	}

	err = out.Send(&machineapi.FileInfo{Metadata: m.metadata(), Name: in.GetRoot(), RelativeName: ".", IsDir: true})

	for _, entry := range entries {
		name := filepath.Join(in.GetRoot(), entry.Name())
		err = errors.Join(err, out.Send(&machineapi.FileInfo{Metadata: m.metadata(), Name: name, RelativeName: entry.Name(), IsDir: entry.IsDir()}))
	}

	return err
}

// EtcdMemberList knows one member, because the stand-in has no second control plane.
func (m *machine) EtcdMemberList(context.Context, *machineapi.EtcdMemberListRequest) (*machineapi.EtcdMemberListResponse, error) {
	if m.config() == nil {
		return nil, errMaintenance
	}

	if m.stage() != runtime.MachineStageRunning || !m.hasEtcdData() {
		return nil, status.Error(codes.DeadlineExceeded, "context deadline exceeded")
	}

	address := m.metadata().GetHostname()
	member := &machineapi.EtcdMember{
		Id: 1, Hostname: m.config().NetworkHostnameConfig().Hostname(),
		PeerUrls: []string{"https://" + address + ":2380"}, ClientUrls: []string{"https://" + address + ":2379"},
	}

	return &machineapi.EtcdMemberListResponse{Messages: []*machineapi.EtcdMembers{{Metadata: m.metadata(), Members: []*machineapi.EtcdMember{member}}}}, nil
}

// Kubeconfig sends an archive with one file. It needs only the machine configuration, so it works before the API server does.
func (m *machine) Kubeconfig(_ *emptypb.Empty, out machineapi.MachineService_KubeconfigServer) error {
	if m.config() == nil {
		return errMaintenance
	}

	if !m.config().Machine().Type().IsControlPlane() {
		return status.Error(codes.Unimplemented, "kubeconfig is only available on control plane nodes")
	}

	var archive bytes.Buffer

	text := adminKubeconfig(m.config().Cluster())
	compressed := gzip.NewWriter(&archive)
	files := tar.NewWriter(compressed)
	check(files.WriteHeader(&tar.Header{Name: "kubeconfig", Size: int64(len(text)), Mode: 0o600}))
	must(fmt.Fprint(files, text))
	check(errors.Join(files.Close(), compressed.Close()))

	return out.Send(&common.Data{Metadata: m.metadata(), Bytes: archive.Bytes()})
}
