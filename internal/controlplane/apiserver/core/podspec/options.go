package podspec

// Options relaxes rules for objects that were stored before the rules existed: they
// must stay updatable. The zero value has the strict rules for new templates.
type Options struct {
	// IsPod is true for the spec of a pod, false for a template.
	IsPod bool

	// OptionsForUpdate sets the fields below from the stored object.
	AllowInvalidSelectorValues     bool // label values in affinity selectors
	AllowInvalidNodeAffinityValues bool // label values in required node affinity
	AllowInvalidSpreadSelector     bool // topologySpreadConstraints[*].labelSelector
	AllowIndivisibleHugePages      bool // not a multiple of the page size
	AllowNonLocalTokenPath         bool // projected token outside its volume
	AllowInvalidDeletionCost       bool // annotation pod-deletion-cost
	AllowHostNamespaceSysctls      bool // net.* with hostNetwork, kernel.* IPC with hostIPC
	AllowEmptyImageVolume          bool // image volume without a reference
	AllowBlockWithUserNamespace    bool // volumeDevices with hostUsers: false
	AllowSysAdminUnprivileged      bool // CAP_SYS_ADMIN with allowPrivilegeEscalation: false
	AllowRestartResizeInInit       bool // RestartContainer resize policy on a plain init container
	UseLegacyMatchLabelKeys        bool // matchLabelKeys as before v1.34
}
