#!/bin/sh
# Written by cmand; see cluster-vm(5). It keeps a starting libvirtd from resuming a guest that has migrated away.
# After a downgrade, cmand does not know this command, and does that itself.
[ "$2" != start ] || [ ! -x @PROGRAM@ ] || @COMMAND@ guard restart </dev/null >&2
exit 0
