// Package cyborgrpc defines the RPC interfaces of Cyborg's conductor and agent: their methods, exceptions and clients.
// No other daemon package constructs an [rpc.Remote].
//
// # Interfaces and their history
//
// Conductor, topic cyborg-conductor ([ConductorTopic]):
//
//	1.0  report_data, device_profile_create, device_profile_delete, arq_create, arq_delete_by_uuid,
//	     arq_delete_by_instance_uuid, arq_apply_patch (17.0.0)
//	1.1  object_class_action_versions, object_action, object_backport_versions (2027.1)
//
// Agent, topic cyborg-agent ([AgentTopic]):
//
//	1.0  fpga_program, create_vgpu_mdev, remove_vgpu_mdev (17.0.0); preview_report, list_drives (ours)
//	1.1  cleanup_device (2027.1)
//
// # Version caps
//
// [ParseLimits] reads [upgrade_levels] conductor and agent; [NewConductorAPI] and [NewAgentAPI] put them on
// every client. A cap is a ceiling: a 1.0 call stays 1.0 under cap 1.1, and a 1.1 call under cap 1.0 fails
// before anything is sent. It never limits what a server accepts.
//
// # Objects on RPC 1.0
//
// Every RPC 1.0 service can read the object versions of Cyborg 17.0.0, so the serializer [Wire] writes objects at
// [cyborg.Release17Versions]. A reply uses the versions found in the request ([Wire.Reply]). Data that those versions
// cannot express causes an error before sending. The 1.1 methods negotiate versions by manifest, so Wire passes their
// objects through unchanged.
package cyborgrpc
