package main

import (
	"bytes"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"github.com/belfry-mq/belfry/broker/certs"
	"github.com/belfry-mq/belfry/broker/keystore"
)

func certificateCommand(c *client) *cobra.Command {
	return apiNoun(c, "certificate", "List the nodes' certificates, download that of their authority, and upload your own",
		certificateList, certificateAuthority, certificateUpload, certificateReset)
}

func certificateList(to *apiTarget) *cobra.Command {
	cmd := &cobra.Command{Use: "list", Short: "List the certificates of all nodes, the next to expire first", Example: "  belfry certificate list"}
	return newQuery(cmd, to.ask).lists(to.c, instancePath+"certificates", apiTable{rows: "certificates", warnings: "missing", columns: []apiColumn{
		{"NODE", "node", nil}, {"USE", "use", nil}, {"STATE", "state", nil}, {"EXPIRES", "expires", asTime}, {"DAYS LEFT", "days_left", nil},
		{"NAMES", "names", nil}, {"+LISTENERS", "listeners", nil}, {"+SUBJECT", "subject", nil}, {"+ISSUER", "issuer", nil}, {"+FILE", "file", nil},
		{"+UPLOADED", "uploaded", nil},
	}})
}

func certificateAuthority(to *apiTarget) *cobra.Command {
	cmd := &cobra.Command{
		Use: "authority", Short: "Download the certificate that clients of a cluster with security=on trust", Args: noArgs,
		Long: "Download the certificate that clients of a cluster with security=on trust: as PEM, or as a JKS trust store for Java\n" +
			"with the password " + keystore.ClientPassword + ".",
		Example: "  belfry certificate authority --file ca.pem\n  belfry certificate authority --file truststore.jks",
	}
	cmd.RunE = newQuery(cmd, to.ask).download(to.c, instancePath+"certificates/authority", 0o644, "pem", "jks")
	return cmd
}

const uploadPath = instancePath + "certificates/uploaded"

func certificateUpload(to *apiTarget) *cobra.Command {
	cmd := &cobra.Command{
		Use: "upload", Short: "Give all nodes your own key store or trust store, while they run", Args: noArgs,
		Long: "Give all nodes your own key store or trust store, while they run: JKS, PKCS12 or PEM, at most 100 KB each. They are used at the\n" +
			"listeners that only clients use, for new connections. Clients have to trust the authority of the new certificate.",
		Example: "  belfry certificate upload --keystore chain.pem --keystore key.pem",
	}
	f := cmd.Flags()
	stores := map[string]*[]string{
		"keystore":   f.StringArray("keystore", nil, "`FILE` with the certificate chain and its private key; for PEM it may be repeated"),
		"truststore": f.StringArray("truststore", nil, "`FILE` with the authorities of clients' certificates, for mutual TLS; likewise"),
	}
	passwords := map[string]*string{
		"keystore":   f.String("keystore-password-file", "", "`FILE` with the key store's password"),
		"key":        f.String("key-password-file", "", "`FILE` with the key's password, if it is another one"),
		"truststore": f.String("truststore-password-file", "", "`FILE` with the trust store's password"),
	}
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if len(*stores["keystore"])+len(*stores["truststore"]) == 0 {
			return usageError{errors.New("nothing is to be uploaded: give --keystore, --truststore or both")}
		}
		body := map[string]any{}
		for name, files := range stores {
			content, err := certs.Store{Files: *files}.Read(keystore.MaxSize)
			if err != nil {
				return usageError{fmt.Errorf("--%s: %w", name, err)}
			}
			if len(*files) > 0 && len(bytes.TrimSpace(content)) == 0 {
				return usageError{fmt.Errorf("--%s: %s is empty", name, strings.Join(*files, ", "))}
			}
			body[name] = content // in base64
		}
		for name, file := range passwords {
			password, err := passwordIn(*file)
			if err != nil {
				return usageError{fmt.Errorf("cannot read --%s-password-file: %w", name, err)}
			}
			body[name+"_password"] = password
		}
		return to.c.actOnEach(cmd, []string{"certificates"}, "uploaded the %s; `belfry certificate list` shows what each node uses", func(string) error {
			return to.ask(cmd.Context(), http.MethodPut, uploadPath, body, nil)
		})
	}
	return cmd
}

func certificateReset(to *apiTarget) *cobra.Command {
	cmd := &cobra.Command{
		Use: "reset", Short: "Delete uploaded certificates, and go back to those of the nodes' settings", Args: noArgs,
		Example: "  belfry certificate reset --yes",
	}
	yes := cmd.Flags().Bool("yes", false, "do not ask")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if err := confirm(cmd, *yes, "The uploaded certificates will be deleted. Clients that trust only their authority cannot connect then.", "reset"); err != nil {
			return err
		}
		return to.c.actOnEach(cmd, []string{"certificates"}, "the nodes use the %s of their settings", func(string) error {
			return to.ask(cmd.Context(), http.MethodDelete, uploadPath, nil, nil)
		})
	}
	return cmd
}
