package app

import (
	"encoding/json"
	"errors"
	"io"
	"os"

	"github.com/urfave/cli/v2"

	"fangnetz/internal/admin/setup"
	"fangnetz/internal/host/fence"
	"fangnetz/internal/host/redfish"
)

// redfishCommand answers the setup.Question about a BMC on its standard input.
func redfishCommand(stdout io.Writer) *cli.Command {
	return &cli.Command{
		Name: setup.RedfishCommand, Hidden: true, HideHelpCommand: true,
		Action: func(c *cli.Context) error {
			var q setup.Question
			if err := json.NewDecoder(os.Stdin).Decode(&q); err != nil {
				return err
			}
			if q.BMC == nil {
				return errors.New("the question names no BMC")
			}
			return json.NewEncoder(stdout).Encode(setup.AskBMC(c.Context, &fence.Fencer{Redfish: redfish.LogIn}, *q.BMC))
		},
	}
}
