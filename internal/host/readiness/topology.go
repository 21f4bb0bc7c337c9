package readiness

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/domxml"
	"fangnetz/internal/sys/mounts"
)

// maxCPU is the highest number that libvirt accepts in a set of CPUs or NUMA nodes.
const maxCPU = 16383

// parseSet reads a set in the syntax of libvirt and sysfs, such as 1-4,^3,6. It skips malformed parts.
func parseSet(text string) []int {
	set := map[int]bool{}
	for part := range strings.SplitSeq(strings.Join(strings.Fields(text), ""), ",") {
		part, excluded := strings.CutPrefix(part, "^")
		from, to, _ := strings.Cut(part, "-")
		first, err := strconv.Atoi(from)
		last, _ := strconv.Atoi(cmp.Or(to, from))
		for n := first; err == nil && n <= min(last, maxCPU); n++ {
			if set[n] = true; excluded {
				delete(set, n)
			}
		}
	}
	return slices.Sorted(maps.Keys(set))
}

// absent returns those of the wanted CPUs or NUMA nodes that are not online on this host. `kind` is "cpu" or
// "node".
func (c *vmCheck) absent(kind string, wanted []int) []int {
	online, _ := cached(c, "online", kind, func() ([]int, error) {
		return parseSet(cmp.Or(attribute(c.Root+"/sys/devices/system/"+kind+"/online"), "0")), nil // a kernel without NUMA has node 0
	})
	return slices.DeleteFunc(slices.Clone(wanted), func(n int) bool { _, ok := slices.BinarySearch(online, n); return ok })
}

// pinnedCPUs checks that the CPUs of a set are online. All of them are required if libvirt writes the set
// to a cgroup. Otherwise libvirt calls sched_setaffinity(2), which needs only one of them to be online.
func (c *vmCheck) pinnedCPUs(ctx context.Context, v domxml.Value) {
	wanted := parseSet(v.Text)
	missing := c.absent("cpu", wanted)
	if len(missing) == 0 || v.Attr(".", "placement") == "auto" {
		return
	}
	severity := cluster.Caution
	cgroups := strings.Contains(attribute(c.Root+"/sys/fs/cgroup/cgroup.controllers"), "cpuset") || c.stat(ctx, "/sys/fs/cgroup/cpuset/cpuset.cpus") == nil
	if cgroups || len(missing) == len(wanted) {
		severity = cluster.Blocker
	}
	c.requireAs(severity, Unmet("is not online"), need("pinned CPU", strconv.Itoa(missing[0])), "lscpu")
}

func (c *vmCheck) numaNodes(_ context.Context, v domxml.Value) {
	if missing := c.absent("node", parseSet(v.Text)); len(missing) > 0 {
		c.require(Missing, need("NUMA node", strconv.Itoa(missing[0])), "virsh capabilities | grep 'cell id'")
	}
}

var defaultPageSize = regexp.MustCompile(`Hugepagesize: *(\d+) kB`)

// kibibytes converts a page size to KiB. domxml.Memory returns MiB, so the size is first multiplied by
// 1024, which keeps sizes below 1 MiB exact.
func kibibytes(size, unit string) uint64 { return uint64(domxml.Memory(number(size)<<10, unit)) }

// hugePages checks that enough huge pages of each size are free, unless the running VM already holds
// them.
func (c *vmCheck) hugePages(ctx context.Context) {
	if c.domain.HugePages == nil {
		return
	}
	demand := c.pageDemand()
	for _, size := range slices.Sorted(maps.Keys(demand)) {
		if !c.pageSize(size) {
			continue
		}
		count := func(name string) int64 { return int64(number(attribute(c.pageDirectory(size) + name + "_hugepages"))) }
		wanted := int64((demand[size] + size - 1) / size)
		enough := func() bool {
			return count("free")-count("resv")+max(0, count("nr_overcommit")-count("surplus")) >= wanted
		}
		if enough() {
			continue
		}
		if live, known := c.liveDocument(ctx); known && (live == nil || live.HugePages == nil) && !enough() {
			c.add(need("huge pages", fmt.Sprintf("%d of %d KiB", wanted, size)), cluster.Blocker, "virsh freepages --all",
				causeNoHugePages, wanted, size)
		}
	}
}

// pageDemand returns the VM's memory in KiB, keyed by the size in KiB of the huge pages that back it.
func (c *vmCheck) pageDemand() map[uint64]uint64 {
	pages, standard := c.domain.HugePages.Pages, uint64(2048)
	if m := defaultPageSize.FindStringSubmatch(attribute(c.Root + "/proc/meminfo")); m != nil {
		standard = number(m[1])
	}
	sizeFor := func(cell int) (size uint64) {
		if len(pages) == 0 {
			return standard
		}
		for _, p := range pages {
			if p.Cells == "" {
				size = kibibytes(p.Size, p.Unit)
			} else if slices.Contains(parseSet(p.Cells), cell) {
				return kibibytes(p.Size, p.Unit)
			}
		}
		return size
	}
	demand := map[uint64]uint64{}
	for i, cell := range c.domain.CPU.Cells {
		demand[sizeFor(int(number(cmp.Or(cell.ID, strconv.Itoa(i)))))] += uint64(domxml.Memory(number(cell.Memory), cell.Unit)) << 10
	}
	if len(demand) == 0 {
		demand[sizeFor(0)] = uint64(domxml.SizeOf(c.document.String()).Memory) << 10
	}
	maps.DeleteFunc(demand, func(size, _ uint64) bool { return !isHuge(size) })
	return demand
}

func isHuge(size uint64) bool { return size > uint64(os.Getpagesize())>>10 }

func (c *vmCheck) pageDirectory(size uint64) string {
	return fmt.Sprintf("%s/sys/kernel/mm/hugepages/hugepages-%dkB/", c.Root, size)
}

// pageSize checks that the kernel supports huge pages of a size, and that QEMU can allocate them.
func (c *vmCheck) pageSize(size uint64) bool {
	n := need("huge page size", fmt.Sprint(size, " KiB"))
	if _, err := os.Stat(c.pageDirectory(size)); err != nil {
		return c.require(Unmet("is not supported"), n, "ls /sys/kernel/mm/hugepages")
	}
	table, err := cached(c, "mounts", "", func() (mounts.Table, error) { return mounts.Active(c.Root) })
	mounted := slices.ContainsFunc(table, func(m mounts.Mount) bool {
		return m.Type == "hugetlbfs" && (m.Has(fmt.Sprintf("pagesize=%dM", size>>10)) || m.Has(fmt.Sprintf("pagesize=%dK", size)))
	})
	if err == nil && !mounted && c.domain.MemorySource.Type != "memfd" {
		err = Unmet("has no hugetlbfs mount")
	}
	return c.require(err, n, fmt.Sprintf("mount -m -t hugetlbfs -o pagesize=%dK none /dev/hugepages%[1]dK; %s", size, RestartLibvirt(c.Root)))
}

func (c *vmCheck) devicePages(_ context.Context, v domxml.Value) {
	if size := kibibytes(v.Text, v.Attr(".", "unit")); isHuge(size) {
		c.pageSize(size)
	}
}
