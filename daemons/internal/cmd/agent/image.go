package agent

import (
	"context"
	"errors"
	"os"
	"time"

	"github.com/go-cyborg/cyborg/daemons/internal/config"
	"github.com/go-cyborg/cyborg/daemons/internal/openstack/glance"
	"github.com/go-cyborg/cyborg/rpc"
)

// imageTime is how long the content of an image may take.
const imageTime = 30 * time.Minute

// imagesOf fetches images from the image service of the caller's catalog, or of [glance] endpoint_override, with the
// caller's token.
func imagesOf(cfg *config.Config) images {
	return func(ctx context.Context, id string) (name string, remove func(), err error) {
		ctx, cancel := context.WithTimeout(ctx, imageTime)
		defer cancel()
		caller := rpc.RequestOf(ctx)
		source, err := glance.SourceOf(caller.ServiceCatalog, cfg.String("placement", "region_name"), cfg.String("glance", "endpoint_override"), caller.AuthToken)
		if err != nil {
			return "", nil, err
		}
		file, err := os.CreateTemp("", id+"-*.gbs")
		if err != nil {
			return "", nil, err
		}
		remove = func() { _ = os.Remove(file.Name()) }
		if err := errors.Join(source.Download(ctx, id, file), file.Close()); err != nil {
			remove()
			return "", nil, err
		}
		return file.Name(), remove, nil
	}
}
