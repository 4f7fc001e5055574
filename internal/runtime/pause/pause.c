/*
 * pause keeps the namespaces of a pod alive. It has no C library, makes a few
 * system calls and then sleeps for ever, in two pages of memory.
 *
 * The keeper starts it in new namespaces, always with a new mount namespace, and
 * with these descriptors: 3 and 4 are the two ends of a socket whose queue is the
 * sandbox's descriptor store (package sandbox); pause only keeps them open. On 5 it
 * reports that it is ready (a zero byte), or the letter of the step that failed and
 * its errno. On 6 the keeper says that it has a record of this process: until then
 * pause ends with the keeper, since the next one would not know it.
 *
 * It moves into an empty read-only root and drops all privileges, because with a
 * shared PID namespace a container can access it through /proc/1.
 *
 * With arguments the program is the keeper's parent instead (reaper.c), or becomes a
 * container (launch.c). It is one program so that there are fewer files to install.
 */

#include "sys.h"

enum { MS_RDONLY = 1, MS_NOSUID = 2, MS_NODEV = 4, MS_NOEXEC = 8, MS_REC = 16384, MS_PRIVATE = 1 << 18, MNT_DETACH = 2,
       SIG_IGN = 1, READY_FD = 5, RECORDED_FD = 6, NOBODY = 65535 };

__attribute__((noreturn)) void reap(char **argv, char **envp); /* reaper.c */
__attribute__((noreturn)) void launch(void);                   /* launch.c */

static void try(char step, long result)
{
	if (result >= 0)
		return;
	unsigned char report[2] = { (unsigned char)step, (unsigned char)-result };
	sys(SYS_write, READY_FD, (long)report, 2, 0, 0);
	sys(SYS_exit, 1, 0, 0, 0, 0);
}

/* A small user namespace may not have the user that pause usually gets. */
static long become(long call)
{
	static const unsigned ids[] = { NOBODY, NOBODY - 1, 1000, 1 };
	long r = -1;
	for (int i = 0; i < 4 && r < 0; i++)
		r = sys(call, ids[i], ids[i], ids[i], 0, 0);
	return r;
}

__attribute__((noreturn, used)) void run(long *stack)
{
	/* The kernel passes argc, argv and envp on the stack. */
	if (stack[0] > 1) {
		char **argv = (char **)(stack + 1);
		if (argv[1][0] == 'l')
			launch();
		reap(argv + 2, argv + stack[0] + 1);
	}
	sys(SYS_prctl, PR_SET_NAME, (long)"pause", 0, 0, 0);

	/* Mounts here and outside do not affect each other. */
	try('p', sys(SYS_mount, (long)"none", (long)"/", 0, MS_REC | MS_PRIVATE, 0));
	/* /proc is a directory that always exists. */
	try('t', sys(SYS_mount, (long)"none", (long)"/proc", (long)"tmpfs",
		     MS_RDONLY | MS_NOSUID | MS_NODEV | MS_NOEXEC, (long)"size=4k,nr_inodes=2,mode=555"));
	try('c', sys(SYS_chdir, (long)"/proc", 0, 0, 0, 0));
	/* pivot_root mounts the old root over the new one; it is unmounted again. */
	try('r', sys(SYS_pivot_root, (long)".", (long)".", 0, 0, 0));
	try('u', sys(SYS_umount2, (long)".", MNT_DETACH, 0, 0, 0));
	try('d', sys(SYS_chdir, (long)"/", 0, 0, 0, 0));

	try('n', sys(SYS_prctl, PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0));
	for (long cap = 0; sys(SYS_prctl, PR_CAPBSET_DROP, cap, 0, 0, 0) == 0; cap++)
		;
	try('g', sys(SYS_setgroups, 0, 0, 0, 0, 0));
	try('G', become(SYS_setresgid));
	try('U', become(SYS_setresuid)); /* and with it every capability */

	/* With SIGCHLD ignored the kernel reaps the orphans of a shared PID namespace. */
	struct { ulong handler, flags, restorer, mask; } action = { SIG_IGN, 0, 0, 0 };
	try('s', sys(SYS_rt_sigaction, SIGCHLD, (long)&action, 0, sizeof(action.mask), 0));

	unsigned char ready = 0;
	try('w', sys(SYS_write, READY_FD, (long)&ready, 1, 0, 0));
	sys(SYS_close, READY_FD, 0, 0, 0, 0);
	for (int fd = 0; fd < 3; fd++)
		sys(SYS_close, fd, 0, 0, 0, 0);
	unsigned char recorded;
	long n;
	do
		n = sys(SYS_read, RECORDED_FD, (long)&recorded, 1, 0, 0);
	while (n == -EINTR);
	if (n != 1)
		sys(SYS_exit, 0, 0, 0, 0, 0);
	sys(SYS_close, RECORDED_FD, 0, 0, 0, 0);
	for (;;)
#if defined(__x86_64__)
		sys(SYS_pause, 0, 0, 0, 0, 0);
#else
		sys(SYS_ppoll, 0, 0, 0, 0, 0);
#endif
}

#if defined(__x86_64__)
__asm__(".globl _start\n_start:\n\txor %ebp, %ebp\n\tmov %rsp, %rdi\n\tand $-16, %rsp\n\tcall run\n");
#else
__asm__(".globl _start\n_start:\n\tmov x0, sp\n\tbl run\n");
#endif
