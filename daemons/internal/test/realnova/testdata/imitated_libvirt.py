"""Runs Nova's real libvirt driver on the imitated libvirt of Nova's own tests.

Guests and mdevs live in the test's hypervisor.
"""

import sys
import types
import urllib.error
from collections.abc import Callable
from pathlib import Path
from typing import Any
from unittest import mock

import nova.conf
import nova.filesystem
import nova.tests
from nova.compute import task_states

# The package imports all of Nova's fixtures, some of which need libraries that are not installed.
package = sys.modules["nova.tests.fixtures"] = types.ModuleType("nova.tests.fixtures")
package.__path__ = [str(Path(nova.tests.__path__[0], "fixtures"))]

from nova.tests.fixtures import libvirt as fake  # noqa: E402
from nova.tests.fixtures import libvirt_imagebackend  # noqa: E402

CONF = nova.conf.CONF
DRIVER = "nova.virt.libvirt.driver.LibvirtDriver."
HOST = "nova.virt.libvirt.host.Host."

# What the driver would read from or write to the machine.
RESULTS: dict[str, Any] = {
    DRIVER + "_create_images_and_backing": None,
    DRIVER + "_get_instance_disk_info_from_config": [],
    DRIVER + "_ensure_console_log_for_instance": None,
    DRIVER + "_get_local_gb_info": {"total": 128, "used": 0, "free": 128},
    DRIVER + "get_volume_connector": {},
    HOST + "device_set_autostart": None,
    HOST + "get_online_cpus": set(range(8)),
    HOST + "_has_cgroupsv1_cpu_controller": True,
    HOST + "_event_emit_delayed": None,  # the imitation starts no threads for events
    "nova.privsep.utils.supports_direct_io": True,
}


def create_image(driver: Any, context: Any, instance: Any, *args: Any, **kwargs: Any) -> tuple[bool, bool]:
    """Creates only the guest's directory, in which a rescue saves the definition."""
    Path(CONF.instances_path, instance.uuid).mkdir(parents=True, exist_ok=True)
    return False, False


def snapshot(driver: Any, context: Any, instance: Any, image_id: str, update_task_state: Callable[..., None]) -> None:
    """Takes a shelve through its task states, and uploads nothing."""
    update_task_state(task_state=task_states.IMAGE_PENDING_UPLOAD)
    update_task_state(task_state=task_states.IMAGE_UPLOADING, expected_state=task_states.IMAGE_PENDING_UPLOAD)


def install(call_hypervisor: Callable[..., Any]) -> None:
    def call(operation: str, **body: Any) -> Any:
        try:
            return call_hypervisor("libvirt/" + operation, **body)
        except urllib.error.HTTPError as error:
            message = error.read().decode()
            raise fake.make_libvirtError(fake.libvirtError, message, fake.VIR_ERR_INTERNAL_ERROR) from None

    class Mdevs:
        def read(self) -> dict[str, Any]:
            return {"mdev_" + m["uuid"].replace("-", "_"): m for m in call("list")["mdevs"]}

        def get_all_devices(self) -> list[str]:
            return list(self.read())

        def get_device_by_name(self, name: str) -> Any:
            for short_name, mdev in self.read().items():
                # Nova 34 appends the parent's address when it looks for a device that Cyborg has just bound.
                has_long_name = name == short_name + mdev["parent"].removeprefix("pci")
                if name == short_name or (has_long_name and not mdev["noticed_late"]):
                    return fake.FakeMdevDevice(name, mdev["type"], mdev["parent"])
            raise fake.make_libvirtError(fake.libvirtError, f"no node device {name}", fake.VIR_ERR_NO_NODE_DEVICE)

    def announce(owner: type, name: str, describe: Callable[..., dict[str, str]]) -> None:
        """Makes a method of libvirt call the hypervisor first."""
        original = getattr(owner, name)

        def method(self: Any, *args: Any, **kwargs: Any) -> Any:
            call(name, **describe(self, *args))
            return original(self, *args, **kwargs)

        setattr(owner, name, method)

    fake.LibvirtFixture().setUp()
    libvirt_imagebackend.LibvirtImageBackendFixture().setUp()
    for name, result in RESULTS.items():
        mock.patch(name, return_value=result).start()
    mock.patch(DRIVER + "_create_image", create_image).start()
    mock.patch(DRIVER + "snapshot", snapshot).start()
    Path(CONF.instances_path).mkdir(parents=True, exist_ok=True)
    nova.filesystem.SYS = str(Path(CONF.state_path, "sys"))

    # The card for Nova's own vGPUs is 0000:84:00.0.
    cards = fake.HostPCIDevicesInfo(num_pfs=0, num_vfs=0, num_mdevcap=1, bus=0x84)
    connection = fake.Connection(
        "qemu:///system", hostname=CONF.host, host_info=fake.HostInfo(cpu_cores=8), pci_info=cards, mdev_info=Mdevs()
    )
    for guest in call("list")["guests"]:
        domain = connection.defineXML(guest["xml"])
        if guest["running"]:
            domain.create()
    fake.openAuth = lambda *_: connection

    for name in ("defineXML", "nodeDeviceCreateXML"):
        announce(fake.Connection, name, lambda _, xml, *flags: {"xml": xml})
    for name in ("createWithFlags", "destroy", "undefine"):
        announce(fake.Domain, name, lambda domain, *flags: {"guest": domain.UUIDString()})
