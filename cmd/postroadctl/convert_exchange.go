package main

import (
	"fmt"
	"io"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/postroad/postroad/internal/syntax"
	"github.com/postroad/postroad/migration/convert"
	"github.com/postroad/postroad/migration/convert/exchange"
)

// maxExport is room for some 4,000 objects, each of which takes about 60 kB.
const maxExport = 256 << 20

func convertExchangeCommand(c *cli) *cobra.Command {
	var from string
	cmd := &cobra.Command{
		Use:   "exchange FILE...",
		Short: "Convert the connectors, domains and transport rules of Exchange Server",
		Long: `Converts the transport settings of Exchange Server. Make the files in the Exchange Management Shell:

  Get-ReceiveConnector | Export-Clixml receive.xml
  Get-ReceiveConnector | Get-ADPermission | Where-Object ExtendedRights | Export-Clixml rights.xml
  Get-SendConnector | Export-Clixml send.xml
  Get-AcceptedDomain | Export-Clixml accepted.xml
  Get-RemoteDomain | Export-Clixml remote.xml
  Get-TransportRule | Export-Clixml rules.xml

Other forms of export lose data, and are refused.`,
		Example: `  postroadctl convert exchange *.xml > relay.yaml
  postroadctl convert exchange *.xml --from EX1 --server relay > relay.yaml`,
		Args: cobra.MinimumNArgs(1),
	}
	cmd.Flags().StringVar(&from, "from", "", "the Exchange server whose receive connectors are converted, if the files have those of several")
	return c.converting(cmd, func(paths []string, target convert.Target) (*convert.Result, error) {
		var export exchange.Export
		for _, path := range paths {
			file, err := readExport(path)
			if err != nil {
				return nil, err
			}
			if err := export.Add(file); err != nil {
				return nil, fmt.Errorf("%s: %w", path, err)
			}
		}
		return export.Convert(from, target, time.Now())
	})
}

func readExport(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	file, err := io.ReadAll(io.LimitReader(f, maxExport+1))
	if len(file) > maxExport {
		return nil, fmt.Errorf("%s is larger than %s; export the connectors of one server with -Server", path, syntax.FormatSize(maxExport))
	}
	return file, err
}
