# Written by ccs --addmirror, format 1. Keep it the same on both nodes.
resource "web" {
	device minor 0;
	meta-disk internal;
	net {
		protocol C;
		cram-hmac-alg sha256;
		shared-secret "not-a-secret";
		max-buffers 16384; # by default, a resynchronization cannot exceed 40 MiB/s
		ping-int 1; # by default, the guests stall for over 10 s when the peer is lost
		ping-timeout 30; # in tenths of a second
		socket-check-timeout 5; # by default, each connection first waits for ping-timeout
	}
	disk {
		fencing resource-and-stonith;
		on-io-error detach;
		c-fill-target 1M;
		c-max-rate 300M;
		c-min-rate 10M; # by default, a busy guest slows a resynchronization to 250 KiB/s
	}
	handlers {
		fence-peer /usr/lib/fangnetz/fence-peer;
	}
	on "node1" {
		disk "/dev/vms/web";
		address ipv4 192.0.2.1:7788;
	}
	on "node2" {
		disk "/dev/vms/web";
		address ipv4 192.0.2.2:7788;
	}
}
