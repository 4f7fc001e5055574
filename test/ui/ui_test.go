// Package ui tests the `proa ui` page in Chromium, against a cluster with real pods.
package ui

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"os/exec"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// patience is the timeout for every wait.
const patience = 60 * time.Second

const pods = `
apiVersion: v1
kind: Pod
metadata: {name: talk}
spec:
  containers:
  - name: app
    image: "ui.test/busybox:1"
    args: ['echo ''<img src=x onerror="window.owned = true">'' says hello; exec /bin/sleep 3600']
---
apiVersion: v1
kind: Pod
metadata: {name: crash}
spec:
  containers: [{name: app, image: "ui.test/busybox:1", args: ["echo last words; echo → forged >/dev/termination-log; exit 3"]}]
---
apiVersion: v1
kind: Pod
metadata: {name: huge}
spec:
  containers: [{name: app, image: "ui.test/busybox:1", resources: {requests: {cpu: "4000"}}}]
`

const shop = `
apiVersion: apps/v1
kind: Deployment
metadata: {name: shop}
spec:
  selector: {matchLabels: {app: shop}}
  template:
    metadata: {labels: {app: shop}}
    spec: {serviceAccountName: runner, containers: [{name: app, image: "ui.test/busybox:1"}]}
---
apiVersion: v1
kind: Service
metadata: {name: shop}
spec: {selector: {app: shop}, ports: [{port: 80}]}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: shop}
spec: {defaultBackend: {service: {name: shop, port: {number: 80}}}}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: shop}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
`

// page is the open page. Its methods fail the test on error.
type page struct {
	*testing.T
	ctx context.Context
}

// load opens the page. Chromium aborts loading scripts when the host's network interfaces change, which the clusters of
// other tests cause, so load reloads a page that has drawn nothing.
func (p page) load(url string) {
	p.Helper()
	p.do(chromedp.Navigate(url))
	for i := 1; i <= 300; i++ {
		if drawn, _ := chromedp.Run(p.ctx, chromedp.Evaluate[bool](`!!document.querySelector('h1')`)); drawn {
			return
		}
		if i%50 == 0 {
			_, _ = chromedp.Run(p.ctx, chromedp.Evaluate[bool]("location.reload(), true")) // the reload may interrupt the call
		}
		time.Sleep(100 * time.Millisecond)
	}
}

// see waits until a JavaScript expression is true. It does not use chromedp.Poll, whose
// functions the page's policy forbids.
func (p page) see(what string) {
	p.Helper()
	ctx, cancel := context.WithTimeout(p.ctx, patience)
	defer cancel()
	for {
		seen, err := chromedp.Run(ctx, chromedp.Evaluate[bool]("Boolean("+what+")"))
		if seen {
			return
		}
		select {
		case <-ctx.Done():
			text, _ := chromedp.Run(p.ctx, chromedp.Evaluate[string]("document.body.innerText"))
			p.Fatalf("%s: not seen (%v); the page:\n%s", what, err, text)
		case <-time.After(100 * time.Millisecond):
		}
	}
}

// read waits until the page has a text.
func (p page) read(text string) {
	p.Helper()
	p.see(fmt.Sprintf("document.body.innerText.includes(%q)", text))
}

func (p page) do(steps ...chromedp.Action[chromedp.Void]) {
	p.Helper()
	ctx, cancel := context.WithTimeout(p.ctx, patience)
	defer cancel()
	if err := chromedp.Do(ctx, steps...); err != nil {
		p.Fatal(err)
	}
}

// evaluate returns the value of a JavaScript expression.
func evaluate[T any](p page, expression string) T {
	p.Helper()
	value, err := chromedp.Run(p.ctx, chromedp.Evaluate[T](expression))
	if err != nil {
		p.Fatal(err)
	}
	return value
}

func (p page) open(hash string) {
	p.Helper()
	evaluate[string](p, fmt.Sprintf("location.hash = %q", hash))
}

// click waits for an element and clicks it. It does not use the mouse, because elements shift when content appears
// above them.
func (p page) click(selector string) {
	p.Helper()
	p.see(fmt.Sprintf("(e => e?.checkVisibility() && !e.disabled && (e.click(), true))(document.querySelector(%q))", selector))
}

// filter sets the filter text, which re-renders the overview.
func (p page) filter(text string) {
	p.Helper()
	evaluate[bool](p, fmt.Sprintf("(f => (f.value = %q, f.dispatchEvent(new Event('input'))))(document.querySelector('#filter'))", text))
}

// startBrowser returns the first window of a browser that runs until the test ends.
func startBrowser(t *testing.T) page {
	// A session has its own share of the CPUs, so a browser that draws 2,100 pods does not starve the other.
	ownSession := func(cmd *exec.Cmd) { cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Pdeathsig: syscall.SIGKILL} }
	options := append(chromedp.DefaultExecAllocatorOptions[:], chromedp.StartTimeout(patience), chromedp.ModifyCmdFunc(ownSession))
	// It draws only the page, with a quarter of the full browser's CPU time. Ubuntu has no package of it.
	if shell, err := exec.LookPath("chromium-headless-shell"); err == nil {
		options = append(options, chromedp.ExecPath(shell))
	}
	allocator, stop := chromedp.NewExecAllocator(t.Context(), options...)
	t.Cleanup(stop)
	return page{t, allocator}.newWindow()
}

// newWindow opens another window of the same browser, until the test ends.
func (p page) newWindow() page {
	ctx, cancel := chromedp.NewContext(p.ctx)
	p.Cleanup(cancel)
	if err := chromedp.Do(ctx, chromedp.Navigate("about:blank")); err != nil { // the window lives as long as this context
		p.Fatal(err)
	}
	return page{p.T, ctx}
}

func TestPage(t *testing.T) {
	t.Parallel()
	cluster := startCluster(t)
	url, _ := serve(t, cluster.Binary, cluster.kubeconfig)

	p := startBrowser(t)
	ctx := p.ctx

	p.load(url)
	p.read("No pods running yet")

	cluster.apply(t, pods)
	p.read("2 problems need attention")
	p.read("Insufficient cpu") // the scheduler's reason is shown without user interaction

	t.Run("a click outlasts a redraw", func(t *testing.T) {
		p := page{t, ctx}
		p.filter("huge") // so that nothing above the link changes
		at := evaluate[struct{ X, Y float64 }](p, "(r => ({x: r.x + 5, y: r.y + 5}))(document.querySelector('.troubles a').getBoundingClientRect())")
		p.do(chromedp.MouseEvent(chromedp.MousePressed, at.X, at.Y, chromedp.ButtonLeft, chromedp.ClickCount(1)))
		p.filter("huge")
		p.do(chromedp.MouseEvent(chromedp.MouseReleased, at.X, at.Y, chromedp.ButtonLeft, chromedp.ClickCount(1)))
		p.see("location.hash === '#/pods/default/huge'")
		p.filter("")
	})
	t.Run("a crash loop", func(t *testing.T) {
		p := page{t, ctx}
		p.click(`.troubles a[href="#/pods/default/crash"]`)
		p.see(`document.querySelector('[aria-label=Why] [data-severity=error]')`)
		p.see("document.querySelectorAll('.timeline .failed').length > 0")
		p.see("document.querySelectorAll('.timeline circle.crash').length > 0")
		p.read("last crashed at")
		p.see("document.querySelector('pre.excerpt')?.textContent === 'last words'")
		p.see(`document.querySelector('blockquote.excerpt')?.textContent.trim() === '\\u{2192} forged'`)
		p.see("document.querySelector('.log').textContent.includes('last words') && document.querySelector('.tools [role=status]').textContent === 'the container has exited'")
	})
	t.Run("a pending pod", func(t *testing.T) {
		p := page{t, ctx}
		p.open("#/pods/default/huge")
		p.within("[aria-label=Why] [data-severity=error]", "cpu")
	})
	t.Run("a log with markup", func(t *testing.T) {
		p := page{t, ctx}
		p.open("#/pods/default/talk")
		p.see(`document.querySelector('.log')?.textContent.includes('<img src=x onerror="window.owned = true">')`)
		p.see("!document.querySelector('.log img') && window.owned === undefined")
		p.see("document.querySelector('.curves .line')?.getAttribute('d')?.length > 0")
	})
	t.Run("YAML that the API refuses", func(t *testing.T) {
		p := page{t, ctx}
		p.click("#tab-YAML")
		p.see("document.querySelector('.yaml')?.value.includes('kind: Pod')")
		p.see(`(() => { const a = document.querySelector('.yaml'); a.value = a.value.replace('restartPolicy: Always', 'restartPolicy: Sometimes'); a.dispatchEvent(new Event('input')); return true; })()`)
		p.click(".tools .main")
		p.see("document.querySelector('.answer.bad')?.textContent.includes('Sometimes')")
		p.see(`/spec.restartPolicy \(line \d+\)/.test(document.querySelector('.answer.bad').textContent)`)
	})
	t.Run("a Deployment that cannot create pods", func(t *testing.T) {
		p := page{t, ctx}
		cluster.apply(t, shop)
		p.filter("shop")
		p.within(".troubles", "serviceaccount/runner")
		p.see(`document.querySelector('.troubles a[href="#/deployments/default/shop"]')`)
		for _, list := range []string{"Services", "Ingresses", "Claims"} {
			p.see("document.querySelector('[aria-label=" + list + "]').getAttribute('aria-rowcount') === '2'")
		}
		p.read("affects deployment/shop in default")
		p.see("!document.querySelector('.troubles').textContent.includes('replicaset/')")
		p.see("(list => (list.scrollIntoView(), list.querySelector('.state.bad')))(document.querySelector('[aria-label=Services]'))")
		p.click(`.troubles a[href="#/ingresses/default/shop"]`)
		p.within("[aria-label=Why]", "proa up --addons ingress")
	})
	t.Run("the progress of a pull", func(t *testing.T) { checkPullProgress(page{t, ctx}, cluster) })
	t.Run("many findings in another namespace", func(t *testing.T) { checkManyFindings(page{t, ctx}, cluster) })
	t.Run("a log at its size limit", func(t *testing.T) { checkLongLog(page{t, ctx}) })
	t.Run("a burst of batches", func(t *testing.T) { checkBurst(page{t, ctx}) })
	t.Run("errors of the network", func(t *testing.T) { checkTransportErrors(page{t, ctx}) })
	t.Run("ranking", func(t *testing.T) { checkRanking(page{t, ctx}) })
	t.Run("a proposal", func(t *testing.T) { checkProposal(page{t, ctx}) })
	t.Run("nodes that share a host", func(t *testing.T) { checkTotalUsage(page{t, ctx}) })
	t.Run("more pods than a page or a batch holds", func(t *testing.T) {
		p := page{t, ctx}
		createPods(t, cluster, 2100)
		p.filter("")
		p.see("document.querySelector('[aria-label=Pods]')?.getAttribute('aria-rowcount') === '2104'")
		p.see("document.querySelectorAll('[aria-label=Pods] .rows .row').length < 100")
		p.nextDiagnosis()
		p.see(`/^\d problems need attention$/.test(document.querySelector("h1").textContent)`) // gated pods do not count

		// Back returns to a row that is not among the first.
		const farLink = `document.querySelector('[aria-label=Pods] [aria-rowindex="2104"] a')`
		p.see("(scrollTo(0, document.documentElement.scrollHeight), " + farLink + ")")
		far := evaluate[string](p, "(a => (a.focus(), a.click(), a.getAttribute('href')))("+farLink+")")
		p.see("!document.querySelector('[aria-label=Pods]')")
		evaluate[bool](p, "history.back(), true")
		p.seeFocus(far)

		p.do(chromedp.SendKeys(chromedp.CSS("#filter"), "many-2099"))
		p.see("document.querySelector('[aria-label=Pods]').getAttribute('aria-rowcount') === '2'")
	})
}

// serve runs `proa ui` until the test ends, and returns the URL that it prints and its process.
func serve(t *testing.T, binary, kubeconfig string) (string, *os.Process) {
	t.Helper()
	cmd := exec.Command(binary, "ui")
	cmd.Env = append(os.Environ(), "KUBECONFIG="+kubeconfig, "DISPLAY=", "WAYLAND_DISPLAY=")
	cmd.Stderr = os.Stderr
	// A test suspends it, and the kernel hangs up an orphaned process group that has a suspended member.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	out, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = cmd.Process.Signal(syscall.SIGCONT) // Wait reports an earlier exit
		_ = cmd.Process.Signal(syscall.SIGINT)
		if err := cmd.Wait(); err != nil {
			t.Errorf("proa ui, after Ctrl-C: %v", err)
		}
	})
	lines := bufio.NewScanner(out)
	lines.Scan()
	return lines.Text(), cmd.Process
}

// createPods creates gated pods, which cost nothing beyond their API objects.
func createPods(t *testing.T, cluster testCluster, n int) {
	t.Helper()
	names := make(chan string)
	var creators sync.WaitGroup
	for range 16 {
		creators.Go(func() {
			for name := range names {
				pod := &v1.Pod{ObjectMeta: metav1.ObjectMeta{Name: name}, Spec: v1.PodSpec{
					SchedulingGates: []v1.PodSchedulingGate{{Name: "ui.test/closed"}}, Containers: []v1.Container{{Name: "app", Image: "ui.test/busybox:1"}},
				}}
				if _, err := cluster.client.CoreV1().Pods("default").Create(t.Context(), pod, metav1.CreateOptions{}); err != nil {
					t.Error(err)
				}
			}
		})
	}
	for i := range n {
		names <- fmt.Sprintf("many-%d", i)
	}
	close(names)
	creators.Wait()
}
