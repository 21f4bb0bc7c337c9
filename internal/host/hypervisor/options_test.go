package hypervisor

import (
	"testing"

	"fangnetz/internal/model/conf"
)

func TestCacheSizeSelectsXBZRLE(t *testing.T) {
	for _, options := range []string{"--compressed --comp-xbzrle-cache 1048576", "--comp-xbzrle-cache=1048576"} {
		flags, params, err := migration(&conf.VM{MigrateOptions: options}, false)
		if err != nil || !params.CompressionSet || params.Compression != "xbzrle" || wantedStreams(flags, params) != 1 {
			t.Errorf("%s: flags %#x, %+v, %v; want xbzrle on one stream", options, flags, params, err)
		}
	}
}
