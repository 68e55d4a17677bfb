// Package hosts records the reports of compute hosts and detects stale hosts.
//
// The database is the authority. The store marks the devices of stale and drained hosts as suspended, and package capacity
// reserves a suspended device completely.
//
// A check-in needs the host's providers from Placement. In a large cloud, it reuses the conductor's last reading while
// listings that all hosts share show no change. Without valid listings, it reads the providers.
//
// # Shared listings
//
// A conductor remembers the digest of each host's last reading of its providers. A check-in reuses it, and sends no request
// for the host, if all of these hold:
//
//   - The host's rows are unchanged, and its last report has a receipt.
//   - That report preceded the reading, or it read the same providers. Each complete period thus corrects all conductors
//     about changes that no listing shows.
//   - Each resource class of the host has a valid listing of the providers from which Placement could allocate one unit, or
//     one whole set.
//   - The listings show the same providers and generations under the host's root as listings that preceded the reading.
//     Those began after the conductor had last found the providers changed.
//
// A period is the conductor's agent_report_period here, but at most 60 s.
//
//   - When a listing is a quarter of a period old, the next check-in renews it. The others do not wait, and use the old one
//     meanwhile.
//   - A listing is invalid half a period after its request began.
//   - If the request fails, exceeds the client's timeout or a quarter of a period, or gets an incomplete body, the old
//     listing is discarded, and none is read for a period. The pause doubles with each failure in a row, up to 60 periods.
//   - A listing can predate a write of Cyborg. Most writes change rows, so the next check-in reads the providers. Check-ins
//     then keep reading them until there is a later listing. A write without a change of rows raises a generation, so the
//     next listing differs if either listing has the provider.
//   - A listing that omits a provider that it had differs, so the check-in reads the providers. Placement does not divide
//     listings into pages.
//
// A listing counts as 1.5 readings of a host, plus one for every 80 providers that it had last time. It is read only if four
// of them cost no more than the check-ins of a period that could use it. Only hosts with the same classes count together,
// and they count for each class in equal parts. Other hosts use the listings that exist. The last size is forgotten after 60
// periods, so a cloud that has filled up is tried again. When sharing begins, each host takes one more reading, so the first
// listings save nothing.
//
// # Stale hosts
//
// Recording a report or a check-in costs one SQL statement. The five periods after which a host is stale begin again after
// each of these events:
//
//   - The conductor starts or was paused, or the database fails.
//   - A test call to the conductors' queue gets no answer. The call is sent twice per period while a host is late. A Python
//     conductor refuses it as an unsupported version, which counts as an answer.
//   - At least three hosts are late, and they are 90% or more of the hosts that are neither stale nor drained.
package hosts
