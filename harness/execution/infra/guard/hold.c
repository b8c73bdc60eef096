/*
 * hold FD COMMAND...: runs the command under a seccomp filter, and answers each connect() of the command and its
 * descendants. A call to a listed address or listener goes on, and one to a closed local port is refused. For any other,
 * it asks the lab on the socket FD. held-process.ts is the other end. See seccomp_unotify(2).
 *
 * If the lab dies, this process exits, and the kernel fails every held or later connect() with ENOSYS.
 *
 * It adopts the command's orphans, because with Yama, as on Ubuntu, only an ancestor may read a process's memory.
 * It uses no call that Docker's default profile denies, such as pidfd_getfd or, in older versions, process_vm_readv.
 *
 * It is valid C23, but avoids the new keywords: the user's compiler builds it.
 */
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/audit.h>
#include <linux/filter.h>
#include <linux/inet_diag.h>
#include <linux/netlink.h>
#include <linux/seccomp.h>
#include <linux/sock_diag.h>
#include <poll.h>
#include <sched.h>
#include <search.h>
#include <signal.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <sys/xattr.h>
#include <unistd.h>

#if defined(__x86_64__)
#define OWN_ARCH AUDIT_ARCH_X86_64
#elif defined(__aarch64__)
#define OWN_ARCH AUDIT_ARCH_AARCH64
#else
#error "only x64 and arm64 are supported"
#endif

/* Since Linux 5.19. A signal handler then does not interrupt a connect() that the lab is deciding on. */
#define WAIT_KILLABLE_RECV (1UL << 5)
#define TEXT_MAX 116
#define CLOSED_PORTS_MAX 20

union address {
  struct sockaddr any;
  struct sockaddr_in ipv4;
  struct sockaddr_in6 ipv6;
  struct sockaddr_un path;
};

/* held-process.ts repeats this layout. The error 0 lets the call go on. The entry is added to the list. */
struct answer {
  uint64_t id;
  int32_t error;
  char entry[TEXT_MAX];
};

static int lab, listener;
static void *list;

/* Why the command did not start. The child shares these, and the descriptors, until its exec. */
static const char *failed_step = "sock_diag";
static int failed_errno = ENOSYS;

#define LOAD(field) BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, field))
#define RETURN(action) BPF_STMT(BPF_RET | BPF_K, action)
#define ON_CALL(number, action) LOAD(nr), BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, number, 0, 1), RETURN(action)
#define ON_FLAG(number, argument, flag, action)                                      \
  LOAD(nr), BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, number, 0, 3), LOAD(args[argument]), \
      BPF_JUMP(BPF_JMP | BPF_JSET | BPF_K, flag, 0, 1), RETURN(action)

static int install_filter(void) {
  struct sock_filter rules[] = {
      /* A 32-bit program numbers its calls in another way. */
      LOAD(arch),
      BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, OWN_ARCH, 1, 0),
      RETURN(SECCOMP_RET_KILL_PROCESS),
      ON_CALL(SYS_connect, SECCOMP_RET_USER_NOTIF),
      /* io_uring and TCP Fast Open connect without that call. They fail as on a kernel that has them turned off. */
      ON_CALL(SYS_io_uring_setup, SECCOMP_RET_ERRNO | ENOSYS),
      ON_FLAG(SYS_sendto, 3, MSG_FASTOPEN, SECCOMP_RET_ERRNO | EOPNOTSUPP),
      ON_FLAG(SYS_sendmsg, 2, MSG_FASTOPEN, SECCOMP_RET_ERRNO | EOPNOTSUPP),
      RETURN(SECCOMP_RET_ALLOW),
  };
  struct sock_fprog program = {sizeof rules / sizeof *rules, rules};
  /* Without SPEC_ALLOW, older kernels slow the process down with mitigations for sandboxes. */
  unsigned long flags = SECCOMP_FILTER_FLAG_NEW_LISTENER | SECCOMP_FILTER_FLAG_SPEC_ALLOW;
  if (prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) < 0) return -1;
  int installed = syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER, flags | WAIT_KILLABLE_RECV, &program);
  return installed < 0 && errno == EINVAL ? syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER, flags, &program) : installed;
}

/* Fails with ENOENT if the caller has been killed or interrupted, which needs no handling. */
static int respond(uint64_t id, int error) {
  struct seccomp_notif_resp response = {.id = id, .error = -error};
  if (error == 0) response.flags = SECCOMP_USER_NOTIF_FLAG_CONTINUE;
  return ioctl(listener, SECCOMP_IOCTL_NOTIF_SEND, &response);
}

static int fail_start(const char *step) {
  failed_step = step;
  failed_errno = errno;
  return EXIT_FAILURE;
}

static int run_command(void *command) {
  char **words = command;
  setsid();
  listener = install_filter();
  /* Before Linux 5.5, a held call cannot go on. */
  if (listener < 0 || (respond(0, 0) < 0 && errno != ENOENT)) return fail_start("seccomp");
  execvp(words[0], words);
  return fail_start("exec");
}

/* Returns when the command runs, or has failed to start. */
static pid_t start(char **command) {
  static _Alignas(16) char stack[1 << 20];
  failed_errno = 0;
  prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0);
  pid_t pid = clone(run_command, stack + sizeof stack, CLONE_VM | CLONE_VFORK | CLONE_FILES | SIGCHLD, command);
  if (pid < 0) fail_start("clone");
  return pid;
}

/* A resolver calls connect() on UDP sockets, also with the address of the server that it looks up. */
static bool may_be_stream(const struct seccomp_notif *call) {
  char path[64], protocol[32] = "";
  snprintf(path, sizeof path, "/proc/%u/fd/%d", call->pid, (int)call->data.args[0]);
  if (getxattr(path, "system.sockprotoname", protocol, sizeof protocol - 1) < 0) return true;
  return strstr(protocol, "TCP") != NULL || strstr(protocol, "UNIX") != NULL;
}

/* Returns the address's size, or 0 if the caller's memory cannot be read. It unwraps an IPv4 address inside IPv6. */
static size_t read_address(const struct seccomp_notif *call, union address *address) {
  size_t given = (socklen_t)call->data.args[2], size = given < sizeof *address ? given : sizeof *address;
  char path[64];
  snprintf(path, sizeof path, "/proc/%u/mem", call->pid);
  int memory = open(path, O_RDONLY);
  if (pread(memory, address, size, call->data.args[1]) != (ssize_t)size) size = 0;
  close(memory);
  if (address->any.sa_family == AF_INET6 && IN6_IS_ADDR_V4MAPPED(&address->ipv6.sin6_addr))
    address->ipv4 = (struct sockaddr_in){AF_INET, address->ipv6.sin6_port, {address->ipv6.sin6_addr.s6_addr32[3]}};
  return size;
}

/* `host:port` as in a URL, a path, or `@name` for an abstract socket. Returns false if it is no server's address. */
static bool write_text(const union address *address, size_t size, char *text) {
  char host[INET6_ADDRSTRLEN];
  int family = address->any.sa_family, port = ntohs(address->ipv4.sin_port);
  if (family == AF_INET) sprintf(text, "%s:%d", inet_ntoa(address->ipv4.sin_addr), port);
  if (family == AF_INET6) sprintf(text, "[%s]:%d", inet_ntop(family, &address->ipv6.sin6_addr, host, sizeof host), port);
  const char *path = address->path.sun_path;
  for (size_t at = 0; family == AF_UNIX && at + sizeof(sa_family_t) < size; at++) {
    if (path[0] != 0 && path[at] == 0) break;
    text[at] = path[at] == 0 || path[at] == '\n' || path[at] == '\r' ? '@' : path[at];
  }
  return text[0] != 0;
}

/* A host without IPv6 cannot bind to ::1, but its programs still try that address for localhost. */
static bool is_local(union address address) {
  if (address.any.sa_family == AF_UNIX) return false;
  if (address.any.sa_family == AF_INET6 && IN6_IS_ADDR_LOOPBACK(&address.ipv6.sin6_addr)) return true;
  address.ipv4.sin_port = 0;
  int probe = socket(address.any.sa_family, SOCK_DGRAM, 0);
  bool is_bound = bind(probe, &address.any, sizeof address) == 0;
  close(probe);
  return is_bound;
}

/* The inode of the TCP listener at a local address: 0 if there is none, -1 on an error. /proc/net/tcp takes 40 ms. */
static long listener_at(union address address) {
  struct {
    struct nlmsghdr head;
    union {
      struct inet_diag_req_v2 asked;
      struct inet_diag_msg found;
      struct nlmsgerr failed;
    };
  } message = {.head = {NLMSG_LENGTH(sizeof message.asked), SOCK_DIAG_BY_FAMILY, NLM_F_REQUEST}};
  message.asked = (struct inet_diag_req_v2){address.any.sa_family, IPPROTO_TCP};
  message.asked.id = (struct inet_diag_sockid){address.ipv4.sin_port, .idiag_cookie = {~0U, ~0U}};
  uint32_t *host = message.asked.id.idiag_src;
  bool is_ipv4 = address.any.sa_family == AF_INET;
  if (is_ipv4) host[0] = address.ipv4.sin_addr.s_addr;
  else memcpy(host, &address.ipv6.sin6_addr, sizeof address.ipv6.sin6_addr);
  /* A connect() to 0.0.0.0 or :: reaches the loopback address. */
  if (IN6_IS_ADDR_UNSPECIFIED(host)) host[is_ipv4 ? 0 : 3] = htonl(is_ipv4 ? INADDR_LOOPBACK : 1);
  int kernel = socket(AF_NETLINK, SOCK_DGRAM, NETLINK_SOCK_DIAG);
  bool has_reply = send(kernel, &message, message.head.nlmsg_len, 0) > 0 && recv(kernel, &message, sizeof message, 0) > 0;
  close(kernel);
  if (has_reply && message.head.nlmsg_type != NLMSG_ERROR) return message.found.idiag_inode;
  return has_reply && message.failed.error == -ENOENT ? 0 : -1;
}

/* A kernel that cannot look listeners up says that there is none, so every local port would seem closed. */
static bool finds_listeners(void) {
  union address address = {.ipv4 = {AF_INET, 0, {htonl(INADDR_LOOPBACK)}}};
  socklen_t size = sizeof address;
  int own = socket(AF_INET, SOCK_STREAM, 0);
  bool listens = bind(own, &address.any, size) == 0 && listen(own, 0) == 0;
  bool is_found = listens && getsockname(own, &address.any, &size) == 0 && listener_at(address) > 0;
  close(own);
  return is_found;
}

/*
 * Whether no socket is bound to this file, as after its server was killed. The kernel refuses a datagram socket with
 * another error if a stream socket is bound there, even in a container. That server notices nothing.
 */
static bool is_stale(const struct seccomp_notif *call, const char *text) {
  char path[64 + TEXT_MAX];
  snprintf(path, sizeof path, "/proc/%u/%s/%s", call->pid, text[0] == '/' ? "root" : "cwd", text);
  int file = open(path, O_PATH), probe = socket(AF_UNIX, SOCK_DGRAM, 0);
  struct sockaddr_un address = {.sun_family = AF_UNIX};
  sprintf(address.sun_path, "/proc/self/fd/%d", file);
  bool is_refused = connect(probe, (struct sockaddr *)&address, sizeof address) < 0 && errno == ECONNREFUSED;
  close(probe);
  close(file);
  return is_refused;
}

static int compare(const void *left, const void *right) { return strcmp(left, right); }

/* Tells the lab once of each closed port. The limit keeps a scan from filling the socket, which would block all calls. */
static void report_closed(const char *text) {
  static void *reported;
  static int count;
  if (count == CLOSED_PORTS_MAX || tfind(text, &reported, compare)) return;
  count++;
  tsearch(strdup(text), &reported, compare);
  dprintf(lab, "closed %s\n", text);
}

static void take_call(void) {
  struct seccomp_notif call = {0};
  if (ioctl(listener, SECCOMP_IOCTL_NOTIF_RECV, &call) < 0) return;
  union address address = {0};
  char text[TEXT_MAX] = "", owner[TEXT_MAX];
  size_t size = read_address(&call, &address);
  bool is_server = may_be_stream(&call) && (size == 0 || write_text(&address, size, text));
  if (!is_server || tfind(text, &list, compare)) return (void)respond(call.id, 0);
  if (address.any.sa_family == AF_UNIX && is_stale(&call, text)) return (void)respond(call.id, ECONNREFUSED);
  long inode = size > 0 && is_local(address) ? listener_at(address) : -1;
  if (inode == 0) report_closed(text);
  /* The call must not go on, because a server could start before it does. */
  if (inode == 0) return (void)respond(call.id, ECONNREFUSED);
  sprintf(owner, "socket:[%ld]", inode);
  if (tfind(owner, &list, compare)) return (void)respond(call.id, 0);
  /* What was read of a caller that has died meanwhile means nothing. */
  if (ioctl(listener, SECCOMP_IOCTL_NOTIF_ID_VALID, &call.id) < 0 && errno == ENOENT) return;
  dprintf(lab, "connect %llu %u %s %s\n", (unsigned long long)call.id, call.pid, owner, text);
}

static void take_answer(void) {
  struct answer answer;
  if (recv(lab, &answer, sizeof answer, MSG_WAITALL) != sizeof answer) exit(EXIT_FAILURE);
  if (answer.entry[0] != 0) tsearch(strndup(answer.entry, TEXT_MAX), &list, compare);
  respond(answer.id, answer.error);
}

/* Exits when no descendant is left. */
static void reap(pid_t command) {
  int status;
  pid_t ended;
  while ((ended = waitpid(-1, &status, WNOHANG)) > 0) {
    if (ended != command) continue;
    if (WIFEXITED(status)) dprintf(lab, "exit %d\n", WEXITSTATUS(status));
    else dprintf(lab, "signal %d\n", WTERMSIG(status));
  }
  if (ended == 0) return;
  /* A late answer must not fail before the lab has read the status, so the lab closes first. */
  shutdown(lab, SHUT_WR);
  for (struct answer late; read(lab, &late, sizeof late) > 0;) continue;
  exit(EXIT_SUCCESS);
}

static _Noreturn void serve(pid_t command) {
  sigset_t child_signal;
  sigemptyset(&child_signal);
  sigaddset(&child_signal, SIGCHLD);
  sigprocmask(SIG_BLOCK, &child_signal, NULL);
  int exits = signalfd(-1, &child_signal, 0);
  struct pollfd sources[] = {{lab, POLLIN, 0}, {listener, POLLIN, 0}, {exits, POLLIN, 0}};
  struct signalfd_siginfo signal_info;
  reap(command);
  for (;;) {
    if (poll(sources, 3, -1) < 0) continue;
    if (sources[0].revents != 0) take_answer();
    else if (sources[1].revents & POLLIN) take_call();
    if (sources[1].revents & POLLHUP) sources[1].fd = -1;
    if (sources[2].revents != 0 && read(exits, &signal_info, sizeof signal_info) > 0) reap(command);
  }
}

int main(int count, char **words) {
  if (count < 3) return EXIT_FAILURE;
  lab = atoi(words[1]);
  /* The lab needs the command's id at once, and Node.js can wait like that only for a file. */
  int report = lab + 1;
  fcntl(lab, F_SETFD, FD_CLOEXEC);
  fcntl(report, F_SETFD, FD_CLOEXEC);
  pid_t command = finds_listeners() ? start(words + 2) : -1;
  /* The lab pauses and kills each process that has the run's label in its environment. */
  for (char **variable = environ; *variable != NULL; variable++) memset(*variable, 0, strlen(*variable));
  for (int descriptor = 0; descriptor < lab; descriptor++) close(descriptor);
  dprintf(report, "%d %d %s\n", command, failed_errno, failed_step);
  close(report);
  serve(command);
}
