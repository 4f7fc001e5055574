package podspec

import (
	"net"
	"path"
	"strings"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/apimachinery/pkg/util/validation/field"

	"github.com/proa-project/proa/internal/controlplane/apiserver/meta"
	"github.com/proa-project/proa/internal/sys/lazyregexp"
)

// In-tree volume types for specific storage systems. CSI drivers have replaced most of them, but their fields are still
// validated because objects contain them.

func checkGitRepo(v *v1.GitRepoVolumeSource, at *field.Path) field.ErrorList {
	return meta.Join(meta.Required(at.Child("repository"), v.Repository), relativePath(at.Child("directory"), v.Directory))
}

func checkGCEDisk(v *v1.GCEPersistentDiskVolumeSource, at *field.Path) field.ErrorList {
	return meta.Join(meta.Required(at.Child("pdName"), v.PDName), CheckPartition(v.Partition, at.Child("partition")))
}

func checkAWSDisk(v *v1.AWSElasticBlockStoreVolumeSource, at *field.Path) field.ErrorList {
	return meta.Join(meta.Required(at.Child("volumeID"), v.VolumeID), CheckPartition(v.Partition, at.Child("partition")))
}

// CheckPartition validates the number of a disk's partition; 0 is the whole disk.
func CheckPartition(partition int32, at *field.Path) field.ErrorList {
	if partition < 0 || partition > 255 {
		return field.ErrorList{field.Invalid(at, partition, validation.InclusiveRangeError(1, 255))}
	}
	return nil
}

// CheckNFS validates an NFS volume.
func CheckNFS(v *v1.NFSVolumeSource, at *field.Path) field.ErrorList {
	errs := meta.Join(meta.Required(at.Child("server"), v.Server), meta.Required(at.Child("path"), v.Path))
	if !path.IsAbs(v.Path) {
		errs = append(errs, field.Invalid(at.Child("path"), v.Path, "must be an absolute path"))
	}
	return errs
}

// iscsiNames matches the three forms of iSCSI names (RFC 3720, RFC 3980).
var iscsiNames = map[string]*lazyregexp.Regexp{
	"iqn": lazyregexp.MustCompile(`iqn\.\d{4}-\d{2}\.([[:alnum:]-.]+)(:[^,;*&$|\s]+)$`),
	"eui": lazyregexp.MustCompile(`^eui.[[:alnum:]]{16}$`),
	"naa": lazyregexp.MustCompile(`^naa.[[:alnum:]]{32}$`),
}

// ISCSIName reports whether name has a known iSCSI prefix (iqn, eui or naa), and whether it is valid.
func ISCSIName(name string) (known, valid bool) {
	form, known := iscsiNames[name[:min(3, len(name))]]
	return known, known && form.MatchString(name)
}

func checkISCSIName(name string, at *field.Path) field.ErrorList {
	known, valid := ISCSIName(name)
	switch {
	case !known:
		return field.ErrorList{field.Invalid(at, name, "must be valid format starting with iqn, eui, or naa")}
	case !valid:
		return field.ErrorList{field.Invalid(at, name, "must be valid format")}
	}
	return nil
}

func checkISCSI(v *v1.ISCSIVolumeSource, at *field.Path) field.ErrorList {
	errs := meta.Required(at.Child("targetPortal"), v.TargetPortal)
	if v.IQN == "" {
		errs = append(errs, field.Required(at.Child("iqn"), ""))
	} else {
		errs = append(errs, checkISCSIName(v.IQN, at.Child("iqn"))...)
	}
	if v.Lun < 0 || v.Lun > 255 {
		errs = append(errs, field.Invalid(at.Child("lun"), v.Lun, validation.InclusiveRangeError(0, 255)))
	}
	if (v.DiscoveryCHAPAuth || v.SessionCHAPAuth) && v.SecretRef == nil {
		errs = append(errs, field.Required(at.Child("secretRef"), ""))
	}
	if v.InitiatorName != nil {
		errs = append(errs, checkISCSIName(*v.InitiatorName, at.Child("initiatorname"))...)
	}
	return errs
}

func checkGlusterfs(v *v1.GlusterfsVolumeSource, at *field.Path) field.ErrorList {
	return meta.Join(meta.Required(at.Child("endpoints"), v.EndpointsName), meta.Required(at.Child("path"), v.Path))
}

// CheckFlocker validates a Flocker volume.
func CheckFlocker(v *v1.FlockerVolumeSource, at *field.Path) field.ErrorList {
	var errs field.ErrorList
	if v.DatasetName == "" && v.DatasetUUID == "" {
		errs = append(errs, field.Required(at, "one of datasetName and datasetUUID is required"))
	}
	if v.DatasetName != "" && v.DatasetUUID != "" {
		errs = append(errs, field.Invalid(at, "resource", "datasetName and datasetUUID can not be specified simultaneously"))
	}
	if strings.Contains(v.DatasetName, "/") {
		errs = append(errs, field.Invalid(at.Child("datasetName"), v.DatasetName, "must not contain '/'"))
	}
	return errs
}

func checkRBD(v *v1.RBDVolumeSource, at *field.Path) field.ErrorList {
	return meta.Join(requiredList(at.Child("monitors"), v.CephMonitors), meta.Required(at.Child("image"), v.RBDImage))
}

func checkCephFS(v *v1.CephFSVolumeSource, at *field.Path) field.ErrorList {
	return requiredList(at.Child("monitors"), v.Monitors)
}

func requiredList(at *field.Path, list []string) field.ErrorList {
	if len(list) == 0 {
		return field.ErrorList{field.Required(at, "")}
	}
	return nil
}

func checkCinder(v *v1.CinderVolumeSource, at *field.Path) field.ErrorList {
	return meta.Join(meta.Required(at.Child("volumeID"), v.VolumeID), checkSecretRef(v.SecretRef, at.Child("secretRef")))
}

func checkSecretRef(ref *v1.LocalObjectReference, at *field.Path) field.ErrorList {
	if ref == nil {
		return nil
	}
	return meta.Required(at.Child("name"), ref.Name)
}

// CheckQuobyte validates a Quobyte volume.
func CheckQuobyte(v *v1.QuobyteVolumeSource, at *field.Path) field.ErrorList {
	const pairs = "must be a host:port pair or multiple pairs separated by commas"
	var errs field.ErrorList
	switch {
	case v.Registry == "":
		errs = append(errs, field.Required(at.Child("registry"), pairs))
	case len(v.Tenant) >= 65:
		errs = append(errs, field.Required(at.Child("tenant"), "must be a UUID and may not exceed a length of 64 characters"))
	default:
		for pair := range strings.SplitSeq(v.Registry, ",") {
			if _, _, err := net.SplitHostPort(pair); err != nil {
				errs = append(errs, field.Invalid(at.Child("registry"), v.Registry, pairs))
			}
		}
	}
	return append(errs, meta.Required(at.Child("volume"), v.Volume)...)
}

// CheckFC validates a Fibre Channel volume.
func CheckFC(v *v1.FCVolumeSource, at *field.Path) field.ErrorList {
	var errs field.ErrorList
	if len(v.TargetWWNs) == 0 && len(v.WWIDs) == 0 {
		errs = append(errs, field.Required(at.Child("targetWWNs"), "must specify either targetWWNs or wwids, but not both"))
	}
	if len(v.TargetWWNs) > 0 && len(v.WWIDs) > 0 {
		errs = append(errs, field.Invalid(at.Child("targetWWNs"), v.TargetWWNs, "targetWWNs and wwids can not be specified simultaneously"))
	}
	if len(v.TargetWWNs) > 0 {
		if v.Lun == nil {
			errs = append(errs, field.Required(at.Child("lun"), "lun is required if targetWWNs is specified"))
		} else if *v.Lun < 0 || *v.Lun > 255 {
			errs = append(errs, field.Invalid(at.Child("lun"), v.Lun, validation.InclusiveRangeError(0, 255)))
		}
	}
	return errs
}

func checkFlexVolume(v *v1.FlexVolumeSource, at *field.Path) field.ErrorList {
	return CheckFlexDriver(v.Driver, v.Options, at)
}

// CheckFlexDriver validates the driver of a FlexVolume and its options.
func CheckFlexDriver(driver string, options map[string]string, at *field.Path) field.ErrorList {
	errs := meta.Required(at.Child("driver"), driver)
	for _, option := range meta.Sorted(options) {
		domain, _, _ := strings.Cut(option, "/")
		domain = "." + strings.ToLower(domain)
		if strings.HasSuffix(domain, ".kubernetes.io") || strings.HasSuffix(domain, ".k8s.io") {
			errs = append(errs, field.Invalid(at.Child("options").Key(option), option, "kubernetes.io and k8s.io namespaces are reserved"))
		}
	}
	return errs
}

func checkAzureFile(v *v1.AzureFileVolumeSource, at *field.Path) field.ErrorList {
	return meta.Join(meta.Required(at.Child("secretName"), v.SecretName), meta.Required(at.Child("shareName"), v.ShareName))
}

// CheckAzureDisk validates an Azure data disk.
func CheckAzureDisk(v *v1.AzureDiskVolumeSource, at *field.Path) field.ErrorList {
	errs := meta.Join(meta.Required(at.Child("diskName"), v.DiskName), meta.Required(at.Child("diskURI"), v.DataDiskURI))
	if v.CachingMode != nil {
		errs = append(errs, meta.Supported(at.Child("cachingMode"), *v.CachingMode, v1.AzureDataDiskCachingNone, v1.AzureDataDiskCachingReadOnly, v1.AzureDataDiskCachingReadWrite)...)
	}
	if v.Kind == nil {
		return errs
	}
	errs = append(errs, meta.Supported(at.Child("kind"), *v.Kind, v1.AzureSharedBlobDisk, v1.AzureDedicatedBlobDisk, v1.AzureManagedDisk)...)
	prefix, example := "https://", "https://{account-name}.blob.core.windows.net/{container-name}/{disk-name}.vhd"
	if *v.Kind == v1.AzureManagedDisk {
		prefix, example = "/subscriptions/", "/subscriptions/{sub-id}/resourcegroups/{group-name}/providers/microsoft.compute/disks/{disk-id}"
	}
	if !strings.HasPrefix(v.DataDiskURI, prefix) {
		errs = append(errs, field.NotSupported(at.Child("diskURI"), v.DataDiskURI, []string{example}))
	}
	return errs
}

func checkVsphere(v *v1.VsphereVirtualDiskVolumeSource, at *field.Path) field.ErrorList {
	return meta.Required(at.Child("volumePath"), v.VolumePath)
}

func checkPhoton(v *v1.PhotonPersistentDiskVolumeSource, at *field.Path) field.ErrorList {
	return meta.Required(at.Child("pdID"), v.PdID)
}

func checkPortworx(v *v1.PortworxVolumeSource, at *field.Path) field.ErrorList {
	return meta.Required(at.Child("volumeID"), v.VolumeID)
}

func checkScaleIO(v *v1.ScaleIOVolumeSource, at *field.Path) field.ErrorList {
	return meta.Join(meta.Required(at.Child("gateway"), v.Gateway), meta.Required(at.Child("system"), v.System), meta.Required(at.Child("volumeName"), v.VolumeName))
}

// CheckStorageOS validates a StorageOS volume.
func CheckStorageOS(v *v1.StorageOSVolumeSource, at *field.Path) field.ErrorList {
	errs := meta.Required(at.Child("volumeName"), v.VolumeName)
	if v.VolumeName != "" {
		errs = meta.DNSLabel(at.Child("volumeName"), v.VolumeName)
	}
	if v.VolumeNamespace != "" {
		errs = append(errs, meta.DNSLabel(at.Child("volumeNamespace"), v.VolumeNamespace)...)
	}
	return append(errs, checkSecretRef(v.SecretRef, at.Child("secretRef"))...)
}
