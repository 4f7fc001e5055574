// Command compare sends the same requests to the official kube-apiserver and to proa's API server, and shows where the
// responses differ. The requests create and update objects of every built-in kind in which one field has been changed,
// thousands per kind, as dry runs. Further requests are sent as other identities; the command fails if proa allows one
// that the official server denies.
//
//	objects.yaml   the objects to begin with
//	change.go      an object and the kind's published schema → changed objects
//	server.go      both servers, on this host and without nodes or controllers
//	response.go    two responses → what differs
//	report.go      differences → text, grouped
//	access.yaml    identities, their objects and requests, and the accepted differences
//	access.go      those requests → what only proa allows
//	matrix.go      access reviews of every verb on every resource → what only proa allows
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"regexp"
	"syscall"

	"github.com/proa-project/proa/test/conformance/internal/assets"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := run(ctx, os.Args[1:]); err != nil && !errors.Is(err, flag.ErrHelp) {
		fmt.Fprintln(os.Stderr, "compare:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, args []string) error {
	cache, err := os.UserCacheDir()
	if err != nil {
		return err
	}
	f := flag.NewFlagSet("compare", flag.ContinueOnError)
	root := f.String("root", filepath.Join("..", ".."), "proa source directory, containing bin/proa")
	kinds := f.String("kinds", "", "compare only the kinds that match this regular expression, like ^apps/v1/ or /Pod$; identities selects the access control comparison")
	out := f.String("out", filepath.Join(".cache", "compare.txt"), "output file for the differences, relative to -root")
	if err := f.Parse(args); err != nil {
		return err
	}
	selected, err := regexp.Compile(*kinds)
	if err != nil {
		return fmt.Errorf("-kinds: %w", err)
	}
	programs, err := assets.MakeAPIServer(ctx, assets.Config{Module: filepath.Join(*root, "test", "conformance"), Cache: filepath.Join(cache, "proa", "conformance"), Log: os.Stdout})
	if err != nil {
		return err
	}
	servers, stop, err := start(ctx, programs, filepath.Join(*root, "bin", "proa"))
	if err != nil {
		return err
	}
	defer stop()
	path := filepath.Join(*root, *out)
	report, err := newReport(path)
	if err != nil {
		return err
	}
	if err := errors.Join(compare(ctx, servers, selected, report), report.close()); err != nil {
		return err
	}
	fmt.Printf("%d of %d responses differ; see %s\n", report.different, report.requests, path)
	if selected.MatchString("identities") {
		return compareAccess(ctx, servers, os.Stdout)
	}
	return nil
}
