package nvme_test

import (
	"context"
	"testing"

	"github.com/go-cyborg/cyborg/nvme"
	"github.com/go-cyborg/cyborg/nvme/nvmesim"
)

// thresholdDrive reports a temperature warning while one of its thresholds differs from the default, which is 0 here.
type thresholdDrive struct {
	*nvmesim.Drive
	selector, kelvins uint32
}

func (d *thresholdDrive) Admin(ctx context.Context, c nvme.Command, buf []byte) error {
	_, err := d.AdminResult(ctx, c, buf)
	return err
}

func (d *thresholdDrive) AdminResult(ctx context.Context, c nvme.Command, buf []byte) (uint32, error) {
	if uint8(c.CDW10) == 0x04 && c.CDW11&^0xffff == d.selector {
		if c.Opcode == nvme.OpSetFeatures {
			d.kelvins = c.CDW11 & 0xffff
		}
		if c.CDW10 == nvme.GetFeature(0x04, 0, true).CDW10 {
			return 0, nil
		}
		return d.kelvins, nil
	}
	result, err := d.Drive.AdminResult(ctx, c, buf)
	if c == nvme.GetLog(0x02, 512) && d.kelvins != 0 {
		buf[0] |= 1 << 1
	}
	return result, err
}

func TestTemperatureThresholdOfATenantDoesNotFailTheErase(t *testing.T) {
	t.Parallel()
	for _, selector := range []uint32{0, 1 << 20, 8 << 16} {
		d := &thresholdDrive{nvmesim.New(nvmesim.Config{Serial: serial, SanitizeBlock: true}), selector, 300}
		if _, err := nvme.Erase(t.Context(), d, host{}, nvme.Options{Serial: serial, Clock: &clock{}}); err != nil || d.kelvins != 0 {
			t.Errorf("selector 0x%x: threshold %d, error %v", selector, d.kelvins, err)
		}
	}
}
