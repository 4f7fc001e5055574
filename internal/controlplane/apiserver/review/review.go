package review

import (
	"context"
	"net/http"

	authenticationv1 "k8s.io/api/authentication/v1"
	authorizationv1 "k8s.io/api/authorization/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apiserver/pkg/authentication/authenticator"
	"k8s.io/apiserver/pkg/authentication/user"
	"k8s.io/apiserver/pkg/authorization/authorizer"
	"k8s.io/apiserver/pkg/endpoints/request"
	"k8s.io/apiserver/pkg/registry/rest"
)

// reviewStorage serves a create-only kind. The result is returned in its status.
type reviewStorage[T runtime.Object] struct {
	singular   string
	namespaced bool
	empty      func() T
	check      func(q T) error // validates the request before admission runs
	resp       func(ctx context.Context, q T) error
}

var (
	_ rest.Creater              = reviewStorage[runtime.Object]{}
	_ rest.Scoper               = reviewStorage[runtime.Object]{}
	_ rest.SingularNameProvider = reviewStorage[runtime.Object]{}
)

func (q reviewStorage[T]) New() runtime.Object     { return q.empty() }
func (reviewStorage[T]) Destroy()                  {}
func (q reviewStorage[T]) NamespaceScoped() bool   { return q.namespaced }
func (q reviewStorage[T]) GetSingularName() string { return q.singular }

func (q reviewStorage[T]) Create(ctx context.Context, obj runtime.Object, check rest.ValidateObjectFunc, _ *metav1.CreateOptions) (runtime.Object, error) {
	if err := q.check(obj.(T)); err != nil {
		return nil, err
	}
	if check != nil {
		if err := check(ctx, obj.DeepCopyObject()); err != nil {
			return nil, err
		}
	}
	if err := q.resp(ctx, obj.(T)); err != nil {
		return nil, err
	}
	return obj, nil
}

// TokenReviews serves TokenReview, which authenticates a token.
func TokenReviews(a authenticator.Request, audiences []string) rest.Storage {
	return reviewStorage[*authenticationv1.TokenReview]{"tokenreview", false,
		func() *authenticationv1.TokenReview { return &authenticationv1.TokenReview{} },
		func(q *authenticationv1.TokenReview) error {
			if q.Spec.Token == "" {
				return apierrors.NewBadRequest("token is required for TokenReview in authentication")
			}
			return nil
		},
		func(ctx context.Context, q *authenticationv1.TokenReview) error {
			requested := q.Spec.Audiences
			if len(requested) == 0 {
				requested = audiences
			}
			r := (&http.Request{Header: http.Header{"Authorization": {"Bearer " + q.Spec.Token}}}).
				WithContext(authenticator.WithAudiences(context.WithoutCancel(ctx), requested))
			resp, ok, err := a.AuthenticateRequest(r)
			q.Status.Authenticated = ok
			if err != nil {
				q.Status.Error = err.Error()
			}
			if ok {
				q.Status.User, q.Status.Audiences = userInfo(resp.User), resp.Audiences
			}
			return nil
		}}
}

// SelfSubjectReviews serves SelfSubjectReview, which returns the caller's identity.
func SelfSubjectReviews() rest.Storage {
	return reviewStorage[*authenticationv1.SelfSubjectReview]{"selfsubjectreview", false,
		func() *authenticationv1.SelfSubjectReview { return &authenticationv1.SelfSubjectReview{} },
		func(*authenticationv1.SelfSubjectReview) error { return nil },
		func(ctx context.Context, q *authenticationv1.SelfSubjectReview) error {
			u, ok := request.UserFrom(ctx)
			if !ok {
				return apierrors.NewBadRequest("no user present on request")
			}
			q.ObjectMeta = metav1.ObjectMeta{CreationTimestamp: metav1.Now()}
			q.Status.UserInfo = userInfo(u)
			return nil
		}}
}

func userInfo(u user.Info) authenticationv1.UserInfo {
	info := authenticationv1.UserInfo{Username: u.GetName(), UID: u.GetUID(), Groups: u.GetGroups()}
	for k, v := range u.GetExtra() {
		if info.Extra == nil {
			info.Extra = map[string]authenticationv1.ExtraValue{}
		}
		info.Extra[k] = v
	}
	return info
}

// SelfRules serves SelfSubjectRulesReview, which lists what the caller may do in a
// namespace.
func SelfRules(r authorizer.RuleResolver) rest.Storage {
	return reviewStorage[*authorizationv1.SelfSubjectRulesReview]{"selfsubjectrulesreview", false,
		func() *authorizationv1.SelfSubjectRulesReview { return &authorizationv1.SelfSubjectRulesReview{} },
		func(q *authorizationv1.SelfSubjectRulesReview) error {
			if q.Spec.Namespace == "" {
				return apierrors.NewBadRequest("no namespace on request")
			}
			return nil
		},
		func(ctx context.Context, q *authorizationv1.SelfSubjectRulesReview) error {
			u, ok := request.UserFrom(ctx)
			if !ok {
				return apierrors.NewBadRequest("no user present on request")
			}
			resources, urls, incomplete, err := r.RulesFor(ctx, u, q.Spec.Namespace)
			*q = authorizationv1.SelfSubjectRulesReview{Status: authorizationv1.SubjectRulesReviewStatus{ // return only the status
				ResourceRules: []authorizationv1.ResourceRule{}, NonResourceRules: []authorizationv1.NonResourceRule{}, Incomplete: incomplete,
			}}
			for _, r := range resources {
				q.Status.ResourceRules = append(q.Status.ResourceRules, authorizationv1.ResourceRule{
					Verbs: r.GetVerbs(), APIGroups: r.GetAPIGroups(), Resources: r.GetResources(), ResourceNames: r.GetResourceNames()})
			}
			for _, r := range urls {
				q.Status.NonResourceRules = append(q.Status.NonResourceRules, authorizationv1.NonResourceRule{
					Verbs: r.GetVerbs(), NonResourceURLs: r.GetNonResourceURLs()})
			}
			if err != nil {
				q.Status.EvaluationError = err.Error()
			}
			return nil
		}}
}
