package app

import (
	"errors"
	"io"
	"os"

	"github.com/urfave/cli/v2"

	"fangnetz/internal/sys/ssh"
)

// relayCommand connects standard input and output to a UNIX socket. Other nodes run it
// over SSH if sshd does not forward sockets.
func relayCommand(stdout io.Writer) *cli.Command {
	return &cli.Command{
		Name: "relay", Hidden: true, HideHelpCommand: true,
		Action: func(c *cli.Context) error {
			if c.NArg() != 1 {
				return usageError{errors.New("usage: cmand relay SOCKET")}
			}
			// Rename this process, so that ps distinguishes it from the daemon.
			os.WriteFile("/proc/self/comm", []byte("cmand-relay"), 0)
			return ssh.ServeRelay(c.Args().First(), os.Stdin, stdout)
		},
	}
}
