package main

// The certificates of the API, and those that it gives to the administrator of Kubernetes.

import (
	"crypto/tls"
	stdx509 "crypto/x509"
	"encoding/base64"
	"fmt"
	"net"
	"time"

	"github.com/siderolabs/crypto/x509"
	"github.com/siderolabs/talos/pkg/machinery/config/config"
	"github.com/siderolabs/talos/pkg/machinery/constants"
)

// listenerTLS lets everybody in during maintenance. With a configuration, a client needs a certificate from its authority.
func (m *machine) listenerTLS() *tls.Config {
	selfSigned := must(x509.NewSelfSignedCertificateAuthority())

	return &tls.Config{GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		address := hello.Conn.LocalAddr().(*net.TCPAddr).IP

		if m.config() == nil {
			return serverTLS(selfSigned, address), nil
		}

		// The configuration of a worker lacks the key, which only trustd on a control plane has.
		authority, err := x509.NewCertificateAuthorityFromCertificateAndKey(m.config().Machine().Security().IssuingCA())
		if err != nil {
			return nil, err
		}

		mutual := serverTLS(authority, address)
		mutual.ClientAuth, mutual.ClientCAs = tls.RequireAndVerifyClientCert, stdx509.NewCertPool()
		mutual.ClientCAs.AddCert(authority.Crt)

		return mutual, nil
	}}
}

func serverTLS(authority *x509.CertificateAuthority, address net.IP) *tls.Config {
	pair := issue(authority, stdx509.ExtKeyUsageServerAuth, x509.IPAddresses([]net.IP{address}))

	return &tls.Config{Certificates: []tls.Certificate{*pair.Certificate}, NextProtos: []string{"h2"}}
}

func issue(authority *x509.CertificateAuthority, usage stdx509.ExtKeyUsage, options ...x509.Option) *x509.KeyPair {
	options = append(options, x509.NotAfter(time.Now().AddDate(1, 0, 0)), x509.ExtKeyUsage([]stdx509.ExtKeyUsage{usage}))

	return must(x509.NewKeyPair(authority, options...))
}

const kubeconfigFormat = `apiVersion: v1
kind: Config
clusters: [{name: %[1]s, cluster: {server: %[2]q, certificate-authority-data: %[3]s}}]
users: [{name: admin@%[1]s, user: {client-certificate-data: %[4]s, client-key-data: %[5]s}}]
contexts: [{name: admin@%[1]s, context: {cluster: %[1]s, namespace: default, user: admin@%[1]s}}]
current-context: admin@%[1]s
`

func adminKubeconfig(cluster config.ClusterConfig) string {
	authority := must(x509.NewCertificateAuthorityFromCertificateAndKey(cluster.IssuingCA()))
	admin := issue(authority, stdx509.ExtKeyUsageClientAuth,
		x509.CommonName(constants.KubernetesAdminCertCommonName), x509.Organization(constants.KubernetesAdminCertOrganization))
	encode := base64.StdEncoding.EncodeToString

	return fmt.Sprintf(kubeconfigFormat, cluster.Name(), cluster.Endpoint(), encode(authority.CrtPEM), encode(admin.CrtPEM), encode(admin.KeyPEM))
}
