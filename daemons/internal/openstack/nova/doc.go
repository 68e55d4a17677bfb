// Package nova sends bind results to Nova and looks up servers.
//
// [Events] converts ARQs into the events of one notification. [Client] posts them to os-server-external-events and
// interprets the response as Cyborg 17 does. [Recorder] stores the events instead, for development mode and tests.
//
// The lookups, such as [Client.Server] and [Client.IsDeleted], need the admin role.
package nova
