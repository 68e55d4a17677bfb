"""Record how Python Cyborg converts each object to each of its versions.

Run this with Cyborg 17.0.0 installed; it needs no services:

    python3 record.py > release17.jsonl

Each line describes one class: an object with every field set and, for each
version, the fields that are sent and the device types that are rejected.
"""
import json
from unittest import mock

from cyborg import objects
from cyborg.common import constants, exception
from oslo_versionedobjects import base, fields

objects.register_all()
import cyborg.objects.driver_objects.driver_device  # noqa: E402,F401
import cyborg.objects.extarq.fpga_ext_arq  # noqa: E402,F401

# ExtARQ's constructor creates an RPC client, which conversion does not use.
mock.patch('cyborg.objects.ext_arq.AgentAPI').start()

CLASSES = {
    name: versions[0]
    for name, versions in base.VersionedObjectRegistry.obj_classes().items()
    if versions[0].OBJ_PROJECT_NAMESPACE == 'cyborg'
}


def sample_value(field):
    kind = field._type
    if isinstance(kind, fields.Object):
        return sample_object(CLASSES[kind._obj_name])
    if isinstance(kind, fields.Enum):
        values = kind.valid_values
        return values if isinstance(values, str) else values[0]
    for cls, value in [
        (fields.List, []), (fields.Dict, {}), (fields.Integer, 1),
        (fields.Boolean, True), (fields.DateTime, '2026-01-02T03:04:05Z'),
        (fields.UUID, '5f3e7b9e-0000-4000-8000-000000000001'),
    ]:
        if isinstance(kind, cls):
            return value
    return 'x'


def sample_object(cls):
    obj = cls()
    for name, field in cls.fields.items():
        setattr(obj, name, sample_value(field))
    obj.obj_reset_changes(recursive=True)
    return obj


def record_version(cls, version):
    obj = sample_object(cls)
    manifest = base.obj_tree_get_versions(cls.obj_name())
    data = obj.obj_to_primitive(version, manifest)['cyborg_object.data']
    rejected = []
    for device_type in constants.DEVICE_TYPE if 'type' in cls.fields else ():
        obj.type = device_type
        try:
            obj.obj_to_primitive(version, manifest)
        except exception.ObjectActionError:
            rejected.append(device_type)
    return {'fields': sorted(data), 'rejected_types': sorted(rejected)}


for name, cls in sorted(CLASSES.items()):
    last_minor = int(cls.VERSION.split('.')[1])
    versions = ['1.%d' % minor for minor in range(last_minor + 1)]
    print(json.dumps({
        'class': name,
        'object': sample_object(cls).obj_to_primitive(),
        'versions': {v: record_version(cls, v) for v in versions},
    }, sort_keys=True))
