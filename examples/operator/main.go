// Operator manages imaginary databases in the namespace "default". It has five bugs that no test finds unless a failure
// happens between two writes. With -fixed, it runs the corrected steps instead. See docs/guides/drills.md.
package main

import (
	"context"
	"flag"
	"log"
	"os/signal"
	"syscall"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/util/workqueue"
)

func main() {
	useFixed := flag.Bool("fixed", false, "run the corrected steps")
	flag.Parse()
	// In a pod, there is no kubeconfig, and this falls back to the service account.
	rules := clientcmd.NewDefaultClientConfigLoadingRules()
	config, err := clientcmd.NewNonInteractiveDeferredLoadingClientConfig(rules, nil).ClientConfig()
	if err != nil {
		log.Fatal(err)
	}
	config.QPS = -1

	c := client{dynamic.NewForConfigOrDie(config)}
	var s steps = buggy{c}
	if *useFixed {
		s = fixed{c}
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	run(ctx, c, s)
}

// run reconciles each database when it changes, and retries after an error.
func run(ctx context.Context, c client, s steps) {
	queue := workqueue.NewTypedRateLimitingQueue(workqueue.DefaultTypedControllerRateLimiter[string]())
	context.AfterFunc(ctx, queue.ShutDown)
	enqueue := func(object any) { queue.Add(object.(metav1.Object).GetName()) }
	_, informer := cache.NewInformerWithOptions(cache.InformerOptions{
		ObjectType: &unstructured.Unstructured{},
		Handler:    cache.ResourceEventHandlerFuncs{AddFunc: enqueue, UpdateFunc: func(_, object any) { enqueue(object) }},
		ListerWatcher: &cache.ListWatch{
			WatchFuncWithContext: c.databases().Watch,
			ListWithContextFunc: func(ctx context.Context, options metav1.ListOptions) (runtime.Object, error) {
				return c.databases().List(ctx, options)
			},
		},
	})
	go informer.RunWithContext(ctx)

	for {
		name, stopped := queue.Get()
		if stopped {
			return
		}
		if err := reconcile(ctx, c, s, name); err != nil {
			log.Printf("retrying %s: %v", name, err)
			queue.AddRateLimited(name)
		} else {
			queue.Forget(name)
		}
		queue.Done(name)
	}
}

// steps is implemented by buggy and by fixed.
type steps interface {
	configure(context.Context, *database) error
	allocate(context.Context, *database) error
	upgrade(context.Context, *database) error
	backUp(context.Context, *database) error
	finalize(context.Context, *database) error
}

// reconcile takes the next step. Each one changes the database, which queues it again.
func reconcile(ctx context.Context, c client, s steps, name string) error {
	db, err := c.get(ctx, name)
	switch {
	case err != nil:
		return ignoreNotFound(err)
	case db.DeletionTimestamp != nil:
		return s.finalize(ctx, db)
	case len(db.Finalizers) == 0:
		return c.setFinalizers(ctx, db, "example.com/volume")
	case db.Status.Volume == "":
		if err := s.configure(ctx, db); err != nil {
			return err
		}
		return s.allocate(ctx, db)
	case db.Status.Version != db.Spec.Version:
		return s.upgrade(ctx, db)
	case db.Status.Backup != db.Spec.Backup:
		return s.backUp(ctx, db)
	}
	return nil
}
