package daemon

import (
	"context"
	"time"

	"fangnetz/internal/api/server"
	"fangnetz/internal/api/wire"
	"fangnetz/internal/core/local"
	"fangnetz/internal/host/storage"
	"fangnetz/internal/model/cluster"
)

// LimitStorageStop sets a deadline on a leaving node's wait for its shared storage to stop. Call it when the
// host begins to shut down.
func (d *Daemon) LimitStorageStop() {
	d.query(context.Background(), d.core.LimitStorageStop)
}

// StorageDemand implements [storage.Cluster].
func (d *Daemon) StorageDemand(ctx context.Context) (demand storage.Demand, err error) {
	if !d.query(ctx, func() { demand = storage.Demand{Conf: d.conf(), StorageDemand: d.core.StorageDemand(time.Now())} }) {
		return demand, errStopping
	}
	return demand, nil
}

// ReportStorage implements [storage.Cluster].
func (d *Daemon) ReportStorage(report cluster.Storage) {
	d.runOnLoop(context.Background(), func() []local.Effect { return d.core.SetStorage(time.Now(), report) })
}

// ControlStorage starts or stops clvmd or gfs2 on this node.
func (d *Daemon) ControlStorage(ctx context.Context, r wire.StorageRequest) error {
	service := storage.Service(r.Service)
	if !service.Valid() || r.Action != "start" && r.Action != "stop" {
		return &wire.Refusal{Code: wire.BadRequest, Message: "expected the service clvmd or gfs2, and the action start or stop"}
	}
	d.log.Info("storage request", "service", service, "action", r.Action, "by", server.Caller(ctx))
	control := d.o.Storage.Start
	if r.Action == "stop" {
		control = d.o.Storage.Stop
	}
	if err := control(ctx, d, service); err != nil {
		return &wire.Refusal{Code: wire.Busy, Message: err.Error()}
	}
	return nil
}
