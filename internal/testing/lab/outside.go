package lab

import (
	"fmt"
	"net"
	"os"
	"strconv"

	"golang.org/x/sys/unix"
)

const listenerMark = "FANGNETZ_LAB_LISTENER" // environment variable that holds the inherited descriptor

// ListenOutside opens a TCP port on the test machine's loopback address, which a rack cannot reach. It takes any free
// port if the preferred one is in use. Call it before [Enter]: the re-executed program then inherits the socket. The
// listener is nil in the processes in which Enter does not return.
func ListenOutside(preferred int) (net.Listener, error) {
	switch os.Getenv(rackMark) {
	case partInit:
		return nil, nil
	case partLab:
		fd, err := strconv.Atoi(os.Getenv(listenerMark))
		if err != nil {
			return nil, fmt.Errorf("no listener was opened before lab.Enter: %v", err)
		}
		inherited := os.NewFile(uintptr(fd), "listener")
		defer inherited.Close() // the hosts must not inherit it
		return net.FileListener(inherited)
	}
	loopback := net.IPv4(127, 0, 0, 1)
	l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: loopback, Port: preferred})
	if err != nil {
		if l, err = net.ListenTCP("tcp", &net.TCPAddr{IP: loopback}); err != nil {
			return nil, err
		}
	}
	defer l.Close()
	file, err := l.File()
	if err != nil {
		return nil, err
	}
	defer file.Close()
	fd, err := unix.Dup(int(file.Fd())) // the copy stays open across exec
	if err != nil {
		return nil, fmt.Errorf("cannot pass on the listener: %v", err)
	}
	return nil, os.Setenv(listenerMark, strconv.Itoa(fd))
}
