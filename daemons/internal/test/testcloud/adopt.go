package testcloud

// AdoptDrive runs "cyborg-agent nvme adopt" on the host.
func (h *Host) AdoptDrive(address, serial string) {
	h.cloud.Helper()
	if out := h.runDriveCommand("nvme", "adopt", address, "--serial", serial); out.Code != 0 {
		h.cloud.Fatalf("nvme adopt: %+v, want success", out)
	}
}
