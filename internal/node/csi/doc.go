// Package csi is the node's side of the Container Storage Interface: it registers the CSI drivers of this node and
// calls them to stage and publish volumes for pods.
//
//	package plugins finds a driver ─▶ NodeGetInfo ─▶ CSINode and Node updated ─▶ driver registered
//	Mount:    [attached] ─▶ NodeStageVolume (once per node) ─▶ NodePublishVolume (once per pod)
//	Unmount:  NodeUnpublishVolume ─▶ NodeUnstageVolume, when no pod of the node has the volume anymore
//
// KeepReported gives a Node that was deleted and registered again its drivers, its CSINode and its volumes in use.
//
// The only persistent state is the record files (vol_data.json). A volume stays staged as long as any pod directory
// contains a record for it.
package csi
