package apiserver

import (
	"net/http"
	"path"

	authenticationv1 "k8s.io/api/authentication/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/uuid"
	auditinternal "k8s.io/apiserver/pkg/apis/audit"
	"k8s.io/apiserver/pkg/authentication/user"
	"k8s.io/apiserver/pkg/authorization/authorizer"
	genericserver "k8s.io/apiserver/pkg/server"

	"github.com/proa-project/proa/internal/kube/restoring"
	"github.com/proa-project/proa/internal/kube/stored"
)

// restoreUser is the author, in the audit log, of what a restore writes to the storage.
const restoreUser = "proa:restore"

// auditRestored records a write that has passed no handler, unless the policy leaves out such a request. The event has no body.
func auditRestored(c *genericserver.Config, backup string, resource schema.GroupVersionResource, object stored.Object, isUpdate bool) {
	if c.AuditBackend == nil {
		return
	}
	author := &user.DefaultInfo{Name: restoreUser, Groups: []string{user.SystemPrivilegedGroup, user.AllAuthenticated}}
	request := authorizer.AttributesRecord{
		User: author, Verb: "create", ResourceRequest: true, Namespace: object.GetNamespace(), Name: object.GetName(),
		APIGroup: resource.Group, APIVersion: resource.Version, Resource: resource.Resource,
	}
	status := &metav1.Status{Code: http.StatusCreated}
	if isUpdate {
		request.Verb = "update"
		status.Code = http.StatusOK
	}
	if c.AuditPolicyRuleEvaluator.EvaluatePolicyRule(request).Level == auditinternal.LevelNone {
		return
	}

	now := metav1.NowMicro()
	c.AuditBackend.ProcessEvents(&auditinternal.Event{
		Level: auditinternal.LevelMetadata, Stage: auditinternal.StageResponseComplete, AuditID: uuid.NewUUID(),
		RequestURI: pathOf(resource, object), Verb: request.Verb, ResponseStatus: status,
		User: authenticationv1.UserInfo{Username: author.Name, Groups: author.Groups},
		ObjectRef: &auditinternal.ObjectReference{
			APIGroup: resource.Group, APIVersion: resource.Version, Resource: resource.Resource,
			Namespace: object.GetNamespace(), Name: object.GetName(), UID: object.GetUID(),
		},
		RequestReceivedTimestamp: now, StageTimestamp: now,
		Annotations: map[string]string{restoring.FromAnnotation: backup},
	})
}

func pathOf(resource schema.GroupVersionResource, object stored.Object) string {
	dir := path.Join("/apis", resource.Group, resource.Version)
	if resource.Group == "" {
		dir = path.Join("/api", resource.Version)
	}
	if object.GetNamespace() != "" {
		dir = path.Join(dir, "namespaces", object.GetNamespace())
	}
	return path.Join(dir, resource.Resource, object.GetName())
}
