package drbd

import (
	"bytes"
	"cmp"
	"context"
	"encoding/xml"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

const (
	// ConfigDir holds the resource files.
	ConfigDir = "/etc/drbd.d"
	// Handler is Fangnetz's fence-peer handler.
	Handler = "/usr/lib/fangnetz/fence-peer"
	// Header is the first line of a resource file that ccs has written.
	Header = "# Written by ccs --addmirror, format 1."
)

// Resource is the configuration of a resource, without its secret.
type Resource struct {
	Name      string
	Place     string // FILE:LINE
	Generated bool   // the file begins with Header
	Self      Host
	Peers     []Host
	// Missing lists the lines without which a replica can silently become old.
	Missing      []string
	TwoPrimaries bool
	// Undefined is set for a resource that is up, although no file defines it for this host. See WithUndefined.
	Undefined bool
}

// Host is one node's part of a resource.
type Host struct {
	Name    string `xml:"name,attr"`
	Address struct {
		Port int    `xml:"port,attr"`
		IP   string `xml:",chardata"`
	} `xml:"address"`
	Volumes []Volume `xml:"volume"`
}

// Volume is one device of a resource.
type Volume struct {
	Number string `xml:"vnr,attr"`
	Device struct {
		Minor int    `xml:"minor,attr"`
		Name  string `xml:",chardata"` // such as /dev/drbd_web; udev creates it only while the resource is up
	} `xml:"device"`
	Disk string `xml:"disk"`
}

// Path returns the name of the device that needs no udev.
func (v Volume) Path() string { return "/dev/drbd" + strconv.Itoa(v.Device.Minor) }

// File returns the file that defines the resource.
func (r Resource) File() string { return r.Place[:max(0, strings.LastIndex(r.Place, ":"))] }

// Has reports whether a path names a device of the resource, even while that is down.
func (r Resource) Has(path string) bool {
	byName := "/dev/drbd/by-res/" + r.Name
	return slices.ContainsFunc(r.Self.Volumes, func(v Volume) bool {
		return slices.Contains([]string{v.Path(), cmp.Or(v.Device.Name, v.Path()), byName, byName + "/" + v.Number, "/dev/drbd/by-disk" + strings.TrimPrefix(v.Disk, "/dev")}, path)
	})
}

// ReadConfig returns the resources in this host's files.
func ReadConfig(ctx context.Context) ([]Resource, error) {
	text, err := Admin(ctx, "dump-xml", "--dry-run", "all") // otherwise it fails while a replication address is missing
	if err != nil {
		return nil, err
	}
	self, _ := os.Hostname() // without it, no resource has a device here
	all, err := ParseConfig(text, self)
	for i, r := range all {
		file, _ := os.ReadFile(r.File()) // drbdadm has just read it
		all[i].Generated = bytes.HasPrefix(file, []byte(Header))
	}
	return all, err
}

// WithUndefined returns the resources, and those that only the kernel has, as after a change of the host name. It
// leaves out a Primary that cmand has not promoted, because the administrator runs that by other means.
func WithUndefined(defined []Resource, devices []Device) []Resource {
	all := slices.DeleteFunc(slices.Clone(defined), func(r Resource) bool {
		return len(r.Self.Volumes) == 0 && StateOf(devices, r.Name).Up
	})
	for _, d := range devices {
		i := slices.IndexFunc(all, func(r Resource) bool { return r.Name == d.Resource })
		if byHand := d.IsPrimary() && (d.Mark == nil || !d.Mark.Promoted); i < 0 && !byHand {
			i, all = len(all), append(all, Resource{Name: d.Resource, Undefined: true})
		}
		if i >= 0 && all[i].Undefined {
			var v Volume
			v.Device.Minor = int(number(strings.TrimPrefix(d.Path, "/dev/drbd")))
			all[i].Self.Volumes = append(all[i].Self.Volumes, v)
		}
	}
	return all
}

// secretOption is removed before parsing, so that no error can quote it.
var secretOption = regexp.MustCompile(`<option name="shared-secret".*`)

// ParseConfig reads the output of drbdadm dump-xml on the host `self`.
func ParseConfig(text, self string) (all []Resource, _ error) {
	type option struct {
		Name  string `xml:"name,attr"`
		Value string `xml:"value,attr"`
	}
	var config struct {
		Common    []option `xml:"common>section>option"`
		Resources []struct {
			Name    string   `xml:"name,attr"`
			Place   string   `xml:"conf-file-line,attr"`
			Hosts   []Host   `xml:"host"`
			Options []option `xml:"section>option"`
		} `xml:"resource"`
	}
	if err := xml.Unmarshal([]byte(secretOption.ReplaceAllString(text, "")), &config); err != nil {
		return nil, fmt.Errorf("cannot read the output of drbdadm dump-xml: %w", err)
	}
	for _, found := range config.Resources {
		options := map[string]string{"protocol": "C", "allow-two-primaries": "no"}
		for _, o := range slices.Concat(config.Common, found.Options) {
			options[o.Name] = o.Value
		}
		r := Resource{Name: found.Name, Place: found.Place, TwoPrimaries: options["allow-two-primaries"] != "no"}
		for _, line := range [][3]string{{"net", "protocol", "C"}, {"disk", "fencing", "resource-and-stonith"}, {"handlers", "fence-peer", Handler}} {
			if !strings.EqualFold(options[line[1]], line[2]) {
				r.Missing = append(r.Missing, fmt.Sprintf("%s { %s %s; }", line[0], line[1], line[2]))
			}
		}
		for _, h := range found.Hosts {
			if slices.Contains(strings.Fields(h.Name), self) {
				r.Self = h
			} else {
				r.Peers = append(r.Peers, h)
			}
		}
		all = append(all, r)
	}
	return all, nil
}

// Settings are the options with which the kernel runs a resource. They differ from the file until drbdadm adjust.
type Settings struct {
	Unsafe       bool // protocol C or the fencing policy is missing
	TwoPrimaries bool
}

var (
	weakProtocol = regexp.MustCompile(`(?m)^\s*protocol\s+[AB];`)
	attached     = regexp.MustCompile(`(?m)^\s*meta-disk\s`)
	fencing      = regexp.MustCompile(`(?m)^\s*fencing\s+resource-and-stonith;`)
	twoPrimaries = regexp.MustCompile(`(?m)^\s*allow-two-primaries\s+yes;`)
)

// ReadSettings returns the settings of the resources that are up, by name. It loads the kernel module.
func ReadSettings(ctx context.Context) (map[string]Settings, error) {
	if err := Load(ctx); err != nil {
		return nil, err
	}
	text, err := drbdsetup(ctx, "show", "all")
	return parseSettings(text), err
}

func parseSettings(text string) map[string]Settings {
	all := map[string]Settings{}
	for _, resource := range resourceLine.Split(text, -1)[1:] {
		name, _, _ := strings.Cut(resource, " ")
		noPolicy := attached.MatchString(resource) && !fencing.MatchString(resource) // in 8.4, the policy belongs to the disk
		all[strings.Trim(name, `"`)] = Settings{noPolicy || weakProtocol.MatchString(resource), twoPrimaries.MatchString(resource)}
	}
	return all
}
