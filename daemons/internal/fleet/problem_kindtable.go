package fleet

import "slices"

var (
	// stoppedWork lists the problems that follow if no cleanup or report can reach a device.
	stoppedWork = []Code{"erase_failed", "erase_waiting", "erase_overdue", "operation_unknown", "withdrawn", "drive", "placement_mismatch"}
	// replacementObstacles lists the problems of new hardware that keep a replacement from ending.
	replacementObstacles = []Code{
		"card_lost", "device_faulty", "set_incomplete", "erase_failed", "erase_waiting", "erase_overdue", "operation_unknown", "drive",
	}
	// agentWork lists the problems that cannot end while the agent is silent.
	agentWork = []Code{"erase_waiting", "erase_overdue", "operation_unknown", "withdrawn", "report_failed", "placement_unreachable"}
)

// kinds is the table of all problems. Among problems of one severity, a cause must precede those that it explains.
// After a change, run make sample for the reference page and the alert rules.
var kinds = []Kind{
	// The problems of a whole host.
	{
		Code:      "name_disputed",
		Severity:  SeverityCritical,
		Meaning:   "two machines have acted under the host's name, so all its devices are unschedulable",
		Remedy:    "stop the wrong machine's agent, and run `host hand-over`",
		Explains:  slices.Concat(stoppedWork, []Code{"address_changed", "report_overdue", "stale"}),
		Procedure: "repair/host-name.md#settle-a-dispute",
	},
	{
		Code:      "machine_changed",
		Severity:  SeverityCritical,
		Meaning:   "the host's machine is silent and a refused one reports, so all its devices are unschedulable and their servers cannot start",
		Remedy:    "run `host hand-over`, or start the agent of the machine that holds the name",
		Explains:  slices.Concat(stoppedWork, []Code{"address_changed", "report_overdue", "stale", "machine_refused"}),
		Procedure: "repair/host-name.md#hand-a-name-over",
	},
	{
		Code:      "report_overdue",
		Severity:  SeverityCritical,
		Alert:     "CyborgHostsLate",
		Meaning:   "no report was recorded for five report intervals, but the host is not marked stale",
		Remedy:    "check the conductors, the message bus and the agent",
		Explains:  agentWork,
		Procedure: "deploy/monitoring.md#nearly-all-hosts-are-silent",
	},
	{
		Code:      "stale",
		Severity:  SeverityWarning,
		Alert:     "CyborgHostStale",
		Meaning:   "the agent has stopped reporting. With `[conductor] suspend_stale_hosts`, the devices that need it are unschedulable",
		Remedy:    "start the agent, or run `host forget`",
		Explains:  agentWork,
		Procedure: "deploy/monitoring.md#stale-hosts",
	},
	{
		Code:      "machine_refused",
		Severity:  SeverityWarning,
		Meaning:   "a second machine reports under the host's name, and changes nothing",
		Remedy:    "stop its agent and wait five report intervals, or run `host hand-over`",
		Procedure: "repair/host-name.md#correct-a-copied-configuration",
	},
	{
		Code:      "report_failed",
		Severity:  SeverityWarning,
		Meaning:   "the conductor could not process the last report",
		Remedy:    "remove the cause that the conductor's log names",
		Explains:  []Code{"placement_unreachable", "withdrawn", "placement_mismatch"},
		Procedure: "operate/inventory.md#a-report-is-not-stored",
	},

	// The problems that make builds fail.
	{
		Code:      CodeAgentCap,
		Severity:  SeverityCritical,
		IsOfCloud: true,
		Meaning:   "a conductor has `[upgrade_levels] agent = 1.0`, so it binds no NVMe drive and no card with a cleanup command",
		Remedy:    "set `agent = 1.1` for the conductors and APIs",
		Procedure: "upgrade/upgrade.md#rpc-version-caps",
	},
	{
		Code:      "binds_failing",
		Severity:  SeverityCritical,
		IsOfCloud: true,
		Meaning:   "Nova, Placement, Glance or the API has failed the binds of three servers in a row, the last within an hour",
		Remedy:    "remove the cause that the problem names",
		Procedure: "reference/findings.md#binds_failing",
	},
	{
		Code:      "host_binds_failing",
		Severity:  SeverityCritical,
		Meaning:   "the host could not create a vGPU or program an FPGA for three servers in a row, the last within an hour",
		Remedy:    "remove the cause that the problem names, or run `device disable` or `host drain`",
		Procedure: "reference/findings.md#binds_failing",
	},

	// The problems of hardware.
	{
		Code:     "replacement_unfinished",
		Severity: SeverityCritical,
		Meaning: "`device replace` has set new hardware aside for a server, which cannot start until the command has ended. " +
			"The problem names any obstacle, such as a failed cleanup",
		Remedy: "remove the obstacle, and repeat `device replace`",
		Explains: slices.Concat(replacementObstacles, []Code{
			"missing_but_held", "missing_but_disabled", "set_waiting", "withdrawn", "placement_mismatch",
		}),
		Procedure: "repair/hardware.md#new-hardware-in-the-same-slot",
	},
	{
		Code:     "card_lost",
		Severity: SeverityCritical,
		Alert:    "CyborgCardLost",
		Health:   HealthLost,
		Meaning:  "the card of a stored device is absent or does not answer. Changing a rule or the number of VFs is no loss",
		Remedy:   "reseat the card, or run `device replace` or `device retire`",
		Explains: slices.Concat(stoppedWork, []Code{
			"address_changed", "device_faulty", "missing_but_held", "missing_but_disabled", "missing_but_allocated",
			"set_incomplete", "set_waiting", "card_change_while_held", "type_change_while_held", "link_degraded", "link_narrow",
			"pci_errors",
		}),
		Procedure: "repair/hardware.md#replace-a-broken-card",
	},
	{
		Code:        "address_changed",
		Severity:    SeverityCritical,
		isOfOneCard: true,
		Meaning: "another device may be at a stored address, or a replacement is not cleaned. The API refuses to start its holder, unless " +
			"only the selecting rule differs",
		Remedy: "run `device identify`, `device replace` or `device mark-clean`, or correct the rule",
		Explains: slices.Concat(stoppedWork, []Code{
			"missing_but_held", "missing_but_disabled", "set_incomplete", "set_waiting", "card_change_while_held",
			"type_change_while_held", "name_taken", "function_taken",
		}),
		Procedure: "repair/pci-addresses.md#resolve-address_changed",
	},
	{
		Code:      "device_faulty",
		Severity:  SeverityCritical,
		Alert:     "CyborgCardFaulty",
		Health:    HealthFaulty,
		Meaning:   "the agent cannot read or describe the device, which is kept and fully reserved",
		Remedy:    "stop the card's servers and reset or reseat it, or run `device replace`",
		Explains:  slices.Concat(stoppedWork, []Code{"set_incomplete", "set_waiting"}),
		Procedure: "repair/hardware.md#replace-a-broken-card",
	},
	{
		Code:      "no_iommu",
		Severity:  SeverityCritical,
		Alert:     "CyborgCardFaulty",
		Health:    HealthFaulty,
		Meaning:   "the function is passed through whole, but the IOMMU is off or VFIO runs in no-IOMMU mode",
		Remedy:    "enable the IOMMU",
		Procedure: "start/first-gpu.md#1-prepare-the-host",
	},
	{
		Code:      "no_vfio_driver",
		Severity:  SeverityCritical,
		Alert:     "CyborgCardFaulty",
		Health:    HealthFaulty,
		Meaning:   "the function has `managed: false` but no VFIO driver, and `[agent] require_vfio_driver` is set",
		Remedy:    "exclude a physical function that has virtual functions, and prepare a vGPU; bind any other function to a VFIO driver, or change its mode",
		Procedure: "devices/pci.md#managed-mode",
	},
	{
		Code:      "iommu_group_in_use",
		Severity:  SeverityCritical,
		Alert:     "CyborgCardFaulty",
		Health:    HealthFaulty,
		Meaning:   "another function of the IOMMU group has a host driver, and would keep it when a guest starts",
		Remedy:    "bind that function to `vfio-pci`, or put both into one managed set; if it provides virtual functions or vGPUs, separate the groups instead",
		Procedure: "devices/pci.md#devices-that-exclude-each-other",
	},
	{
		Code:      "no_vgpu_type",
		Severity:  SeverityCritical,
		Alert:     "CyborgCardFaulty",
		Health:    HealthFaulty,
		Meaning:   "a server's virtual function has lost its vGPU type. For a card's spare functions, this is normal and only a reason",
		Remedy:    "write the type to `nvidia/current_vgpu_type`",
		Explains:  []Code{"missing_but_held", "no_resource_class", "withdrawn", "placement_mismatch"},
		Procedure: "operate/inventory.md#a-virtual-function-has-no-vgpu-type",
	},
	{
		Code:      "missing_but_held",
		Severity:  SeverityCritical,
		Meaning:   "a held device, deployable or handle is not reported; it stays stored",
		Remedy:    "put the device or its rule back, prepare its card's virtual functions or vGPU driver, or run `device replace` or `device retire`",
		Explains:  slices.Concat(stoppedWork, []Code{"no_resource_class"}),
		Procedure: "repair/hardware.md#replace-a-failed-device",
	},
	{
		Code:      "set_incomplete",
		Severity:  SeverityWarning,
		Meaning:   "a set lacks a member, or has too many. A stored set is kept and fully reserved",
		Remedy:    "complete the set, or make its rule fit the members",
		Explains:  slices.Concat(stoppedWork, []Code{"set_waiting"}),
		Procedure: "repair/hardware.md#a-member-of-a-set",
	},
	{
		Code:     "vfs_missing",
		Severity: SeverityWarning,
		Meaning: "a present card has lost all its units, because it has no virtual functions, none with a vGPU type, or no mediated " +
			"device type of its own. It is `info` on a drained host",
		Remedy:    "prepare the virtual functions or load the vGPU driver, or run `device acknowledge` if the change is intended",
		Procedure: "operate/inventory.md#a-card-has-lost-its-virtual-functions",
	},
	{
		Code:     "unmanaged_on_host_driver",
		Severity: SeverityInfo,
		Meaning: "the function has `managed: false` but no VFIO driver. It stays schedulable, because `[agent] require_vfio_driver` is " +
			"not set. With the add-on for Nova, no guest can start with it unless a libvirt hook binds it",
		Remedy:      "exclude a physical function that has virtual functions, and prepare a vGPU; bind any other function to a VFIO driver, or change its mode",
		Procedure:   "devices/pci.md#managed-mode",
		isOfOneCard: true,
	},
	{
		Code:        "link_degraded",
		Severity:    SeverityWarning,
		Alert:       "CyborgCardDegraded",
		Health:      HealthDegraded,
		isOfOneCard: true,
		Meaning: "a link between card and root complex is narrower than both ends allow, and was seen wider on this card or on an equal " +
			"card of the host. The card stays schedulable",
		Remedy:    "reseat the card, or run `device acknowledge`, which lasts for that width",
		Procedure: "repair/hardware.md#accept-a-degraded-card",
	},
	{
		Code:        "link_narrow",
		Severity:    SeverityInfo,
		isOfOneCard: true,
		Meaning:     "a link is narrower than both ends allow, but the host's cards of that model were never seen wider, or idle at that width",
		Remedy:      "none is needed; `device acknowledge` removes the entry",
		Procedure:   "repair/hardware.md#narrow-links",
	},
	{
		Code:        "iommu_group_needed",
		Severity:    SeverityInfo,
		isOfOneCard: true,
		Meaning: "a guest can start with a GPU, drive, network port or other accelerator only if it also gets another device of the " +
			"IOMMU group, which has a host driver. Both stay schedulable",
		Remedy:    "request both together, or separate their groups; unless that device is an NVMe drive or provides virtual functions or vGPUs, you can also bind it to `vfio-pci`, or put two cards into one set",
		Procedure: "devices/pci.md#devices-that-exclude-each-other",
	},
	{
		Code:        "pci_errors",
		Severity:    SeverityWarning,
		Alert:       "CyborgCardDegraded",
		Health:      HealthDegraded,
		isOfOneCard: true,
		Meaning: "the uncorrectable AER errors of a card, or of a port above it, have grown since its first report. The card stays " +
			"schedulable",
		Remedy:    "repair the source, or run `device acknowledge`; a boot or a hot-plug also ends the problem",
		Procedure: "repair/hardware.md#accept-a-degraded-card",
	},
	{
		Code:      "missing_but_disabled",
		Severity:  SeverityInfo,
		Meaning:   "a disabled device is not reported; it stays stored",
		Remedy:    "put the device or its rule back, or run `device retire`",
		Procedure: "repair/hardware.md#retire-a-card",
	},
	{
		Code:      "missing_but_allocated",
		Severity:  SeverityWarning,
		Meaning:   "Placement refused to empty or delete the provider of a missing device, which is kept",
		Remedy:    "put the device back, or follow the advice of `audit`",
		Procedure: "operate/inventory.md#a-missing-device-has-an-allocation",
	},

	// The changes that a report cannot apply.
	{
		Code:     "card_change_while_held",
		Severity: SeverityWarning,
		Meaning: "another card or drive is at the address of a held or disabled device, or the device is reported without the cleanup that" +
			" it needs. The stored device is kept and fully reserved",
		Remedy:    "undo the change, or let the server leave",
		Explains:  stoppedWork,
		Procedure: "operate/inventory.md#a-device-has-changed-while-it-is-in-use",
	},
	{
		Code:      "type_change_while_held",
		Severity:  SeverityWarning,
		Meaning:   "a device of another type is at the address of a held or disabled device. The stored device is kept and fully reserved",
		Remedy:    "undo the change, or let the server leave",
		Explains:  stoppedWork,
		Procedure: "operate/inventory.md#a-device-has-changed-while-it-is-in-use",
	},
	{
		Code:     "class_change_while_held",
		Severity: SeverityWarning,
		Meaning: "the report would change the resource class of a deployable that has allocations. The deployable keeps its class, and is " +
			"fully reserved if it is held",
		Remedy:    "undo the change, or let the server leave",
		Procedure: "devices/drivers.md#combine-or-change-drivers",
	},
	{
		Code:      "handle_change_while_held",
		Severity:  SeverityWarning,
		Meaning:   "the report would change a held handle. Its deployable is kept and fully reserved",
		Remedy:    "undo the change, or let the server leave",
		Procedure: "operate/inventory.md#a-device-has-changed-while-it-is-in-use",
	},
	{
		Code:     "set_waiting",
		Severity: SeverityWarning,
		Meaning: "a set was declared, changed or removed, and the new layout waits until all of its functions are free, enabled and " +
			"readable. The old devices are kept and fully reserved",
		Remedy:    "undo the change, or free and enable the members",
		Explains:  []Code{"erase_overdue"},
		Procedure: "devices/multi-gpu.md#declare-sets",
	},
	{
		Code:      "managed_conflict",
		Severity:  SeverityWarning,
		Meaning:   "the reported managed mode differs from the stored one, which only the agent's in-place update changes",
		Remedy:    "undo the change, or let the server leave",
		Procedure: "devices/pci.md#change-the-mode-of-a-device-in-use",
	},
	{
		Code:      "invalid_value",
		Severity:  SeverityWarning,
		Meaning:   "the report contains an invalid value. The device is refused",
		Remedy:    "correct the rule or the driver",
		Procedure: "operate/inventory.md#a-reported-value-is-invalid",
	},
	{
		Code:      "reported_twice",
		Severity:  SeverityWarning,
		Meaning:   "the control path is reported twice with different content; the first is used",
		Remedy:    "let only one driver select the device",
		Procedure: "devices/drivers.md#combine-or-change-drivers",
	},
	{
		Code:      "name_taken",
		Severity:  SeverityWarning,
		Meaning:   "another device has a deployable with the same name. The device is refused",
		Remedy:    "give the hosts unique names, and let only one driver select the device",
		Procedure: "operate/inventory.md#a-name-is-taken",
	},
	{
		Code:     "function_taken",
		Severity: SeverityWarning,
		Meaning: "the handle's PCI function is already stored on the host or reported by another device. The new device or changed " +
			"deployable waits until the other row is removed",
		Remedy:    "let only one driver select the function",
		Procedure: "devices/drivers.md#combine-or-change-drivers",
	},
	{
		Code:      "more_problems",
		Severity:  SeverityInfo,
		Meaning:   "the report had more problems than are stored; `host plan` lists most of them",
		Remedy:    "end the listed problems",
		Procedure: "operate/inventory.md#a-host-has-too-many-problems",
	},

	// The problems of the database and of Placement.
	{
		Code:      "handle_shared",
		Severity:  SeverityCritical,
		Meaning:   "the ARQs of several servers have one attach handle",
		Remedy:    "shelve or delete all but one of the servers",
		Procedure: "operate/inventory.md#several-servers-have-one-handle",
	},
	{
		Code:      "held_twice",
		Severity:  SeverityWarning,
		Meaning:   "a device has two stored rows and both are held or disabled. The device is refused",
		Remedy:    "enable one row, or let its server leave",
		Procedure: "operate/inventory.md#a-device-is-stored-twice",
	},
	{
		Code:      "invalid_attach_info",
		Severity:  SeverityWarning,
		Meaning:   "a stored attach_info is invalid; it is left unchanged",
		Remedy:    "correct the row, or let the server leave",
		Procedure: "operate/inventory.md#correct-an-invalid-attach-handle",
	},
	{
		Code:      "no_resource_class",
		Severity:  SeverityWarning,
		Meaning:   "a stored deployable has no resource class, so its inventory cannot be reserved",
		Remedy:    "let the agent report the device again",
		Procedure: "operate/inventory.md#a-deployable-has-no-resource-class",
	},
	{
		Code:      "database_refused",
		Severity:  SeverityWarning,
		Meaning:   "the database refused the device",
		Remedy:    "remove the cause that the conductor's log names",
		Procedure: "operate/inventory.md#a-report-is-not-stored",
	},
	{
		Code:         "keeps_changing",
		Severity:     SeverityWarning,
		IsOftenBrief: true,
		Meaning:      "the device kept changing concurrently; the next report retries",
		Remedy:       "remove the cause that the conductor's log names",
		Procedure:    "operate/inventory.md#a-report-is-not-stored",
	},
	{
		Code:      "foreign_provider",
		Severity:  SeverityWarning,
		Meaning:   "the provider's name or UUID belongs to another host or service",
		Remedy:    "give the hosts unique names, or delete the obsolete provider",
		Procedure: "operate/maintenance.md#delete-its-resource-provider",
	},
	{
		Code:      "provider_without_row",
		Severity:  SeverityWarning,
		Meaning:   "a provider created by Cyborg has no deployable in the database",
		Remedy:    "run `host forget --orphans`",
		Procedure: "operate/inventory.md#a-provider-has-no-device",
	},
	{
		Code:      "placement_unreachable",
		Severity:  SeverityWarning,
		Meaning:   "Placement was unreachable, failed or lacks the host's provider; the next report retries",
		Remedy:    "check Placement and the conductor's `[placement]` options",
		Explains:  []Code{"placement_mismatch"},
		Procedure: "operate/inventory.md#placement-is-not-updated",
	},
	{
		Code:      "placement_refused",
		Severity:  SeverityWarning,
		Meaning:   "Placement refused a request, such as the move of an allocation",
		Remedy:    "check Placement and the conductor's `[placement]` options",
		Explains:  []Code{"placement_mismatch"},
		Procedure: "operate/inventory.md#placement-is-not-updated",
	},
	{
		Code:           "withheld",
		Severity:       SeverityWarning,
		Alert:          "CyborgOrphanedARQs",
		isDeviceReason: true,
		Meaning: "an orphaned ARQ holds a unit that Placement does not allocate to its instance. The unit counts as used. " +
			"Despite its name, the code has only this meaning",
		Remedy:    "run `arq restore` or `arq release`",
		Procedure: "repair/recover.md#release-an-orphaned-arq",
	},
	{
		Code:      "restore_refused",
		Severity:  SeverityWarning,
		Meaning:   "`arq restore` has refused a server and disabled the device, which that server may use without an ARQ",
		Remedy:    "restore each named server that Nova shows on the host, and then run `device enable`",
		Procedure: "reference/difficult-restores.md#unidentified-devices",
	},
	{
		Code:           "handle_leaked",
		Severity:       SeverityWarning,
		IsOftenBrief:   true,
		isDeviceReason: true,
		Meaning:        "an attach handle is marked as in use but has no ARQ",
		Remedy:         "wait ten minutes, or follow the advice of `audit`",
		Procedure:      "operate/inventory.md#a-handle-has-no-arq",
	},
	{
		Code:           "guest_without_arq",
		Severity:       SeverityWarning,
		IsOftenBrief:   true,
		isDeviceReason: true,
		Meaning:        "a libvirt guest has the function, a related one or a mediated device without an ARQ. It is `info` unless the guest has lost its ARQs",
		Remedy:         "none for Nova's own guest; otherwise follow the advice of `audit --ask-hosts`, or undefine the guest",
		Explains:       []Code{"erase_waiting"},
		Procedure:      "operate/inventory.md#a-guest-has-a-device-without-an-arq",
	},
	{
		Code:           "leftover_mdev",
		Severity:       SeverityWarning,
		isDeviceReason: true,
		Meaning:        "mediated devices without an attach handle take room on a card, which is unschedulable to that extent. It is `info` if guests have all of them",
		Remedy:         "remove them with `mdevctl` on the host",
		Procedure:      "devices/drivers.md#leftover-mediated-devices",
	},

	// The problems of guests.
	{
		Code:      "not_attached_as_bound",
		Severity:  SeverityWarning,
		Meaning:   "a server's libvirt domain XML lacks a bound device, keeps a replaced mediated device, or has the wrong `managed` value. Its start is not refused",
		Remedy:    "enable the add-on for nova-compute, and hard-reboot the server",
		Procedure: "reference/findings.md#not_attached_as_bound",
	},

	// The problems of cleanups, operations and publication.
	{
		Code:           "erase_failed",
		Severity:       SeverityWarning,
		isDeviceReason: true,
		Meaning: "the erase of a drive or the cleanup of a card has failed, and the device is unschedulable. The agent retries a " +
			"card's `cleanup_command` by itself, but not an erase",
		Remedy:         "remove the cause and run `device clean`, or run `device retire` or `device mark-clean`",
		Explains:       []Code{"drive", "address_changed"},
		Procedure:      "devices/cleaning.md#clean-a-card-again",
		DriveProcedure: "repair/nvme-recovery.md#a-drive-is-in-error",
	},
	{
		Code:           "erase_waiting",
		Severity:       SeverityWarning,
		IsOftenBrief:   true,
		isDeviceReason: true,
		Meaning: "a cleanup cannot start, for example because the last server may still need the data. " +
			"A short wait after a delete is normal",
		Remedy:         "remove the cause, or run `arq restore` or `device clean --discard-data`",
		Explains:       []Code{"drive", "guest_without_arq", "address_changed"},
		Procedure:      "devices/cleaning.md#a-cleanup-does-not-start",
		DriveProcedure: "repair/nvme-recovery.md#an-erase-does-not-start",
	},
	{
		Code:           "operation_unknown",
		Severity:       SeverityWarning,
		isDeviceReason: true,
		Meaning:        "the lease of a host operation or cleanup has expired, so its outcome is unknown",
		Remedy:         "start the agent, which retries a cleanup or the removal of an mdev; otherwise run `operation release`",
		Procedure:      "repair/recover.md#release-a-host-operation",
	},
	{
		Code:      "drive",
		Severity:  SeverityWarning,
		Alert:     "CyborgDriveNeedsOperator",
		Meaning:   "the agent refuses a drive, or its erase waits or has stalled (`host show` only)",
		Remedy:    "remove the cause, exclude the drive, or run `cyborg-agent nvme adopt`",
		Explains:  []Code{"erase_overdue"},
		Procedure: "repair/nvme-recovery.md#recover-an-nvme-drive",
	},
	{
		Code:           "erase_overdue",
		Severity:       SeverityWarning,
		Alert:          "CyborgEraseOverdue",
		Meaning:        "a cleanup has been pending for over an hour, and does not wait for another card's command",
		Remedy:         "start the agent",
		Procedure:      "devices/cleaning.md#a-cleanup-does-not-start",
		DriveProcedure: "repair/nvme-recovery.md#an-erase-does-not-start",
	},
	{
		Code:           "withdrawn",
		Severity:       SeverityWarning,
		IsOftenBrief:   true,
		isDeviceReason: true,
		Meaning:        "the device is not published to Placement, and no cause is recorded",
		Remedy:         "wait for the next report, or start the agent",
		Explains:       []Code{"placement_mismatch"},
		Procedure:      "operate/inventory.md#a-device-is-not-published",
	},
	{
		Code:      "placement_mismatch",
		Severity:  SeverityInfo,
		Meaning:   "Placement and the database count different free units, as during a build or with a manual reservation (`host show` only)",
		Remedy:    "follow the advice of `audit`, or run `provider sync`",
		Procedure: "operate/inventory.md#placement-counts-other-free-units",
	},
}
