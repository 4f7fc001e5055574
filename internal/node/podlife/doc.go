// Package podlife decides what the node agent does with a pod. It is pure: Decide takes a value (the pod's spec, its
// desired state, what was observed, the actions in flight, the persisted state called Memory, policy, time) and returns
// a value (the new Memory, actions, events, the time of the next call, and a human-readable reason for each action). It
// has no clock, context, goroutine, file or client.
//
//	           ┌───────── Desired, Observed, Outcomes, Now ──────────┐
//	           ▼                                                     │
//	Memory ─▶ Decide ─▶ Memory', Actions, Cancel, Events, WakeAt ─▶ package loop acts
//
// Decide follows these rules:
//
//   - Sandboxes and containers change by observation only: the fact that an action on them has
//     finished changes nothing here, the next observation of the runtime does. An Outcome
//     adds what the runtime does not keep, such as why a start failed.
//   - The runtime does not know the pod's cgroup, its volumes, the devices of its claims, its
//     data directory, whether a sandbox's network was released and whether the API server
//     accepted a deletion.
//     For these the successful Outcome of the action is the observation. After a restart
//     of the agent their state is unknown, and the action, which is idempotent, runs again.
//   - Unknown is not absent: nothing is started before the runtime was queried once.
//   - Package loop persists Memory' before it starts the actions. Whatever a crash
//     interrupts is decided again: actions are idempotent and their IDs are stable.
//
// Each file has one concern. Decide goes through them in this order: allocation, containerstate, outcomes, stoprequest,
// admit, deadline, restartall, completion; then either prepare, claims, ephemeral, initcontainers, containers and
// resize, or stop and release; then garbage and waiting.
package podlife
