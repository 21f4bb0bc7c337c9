/*
 * Preloaded before corosync's libraries: calls of one function fail, hang, or
 * come back after a while, as the file named in MEMBER_FAULT says at each call:
 *
 *	FUNCTION CODE TIMES
 *
 * CODE is a cs_error_t, or 0 to hang; TIMES how many calls, 0 for all.
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include <corosync/cmap.h>
#include <corosync/cpg.h>
#include <corosync/quorum.h>
#include <corosync/votequorum.h>

static int fault(const char *function)
{
	static int calls;
	char name[64];
	int code, times;
	FILE *f = fopen(getenv("MEMBER_FAULT"), "r");
	int n = f ? fscanf(f, "%63s %d %d", name, &code, &times) : 0;

	if (f)
		fclose(f);
	if (n != 3 || strcmp(name, function) != 0)
		return 0;
	if (times > 0 && __sync_fetch_and_add(&calls, 1) >= times)
		return 0;
	while (code == 0)
		pause();
	return code;
}

#define WRAP(name, params, args) \
	cs_error_t name params \
	{ \
		cs_error_t (*real) params = dlsym(RTLD_NEXT, #name); \
		int code = fault(#name); \
		return code ? (cs_error_t)code : real args; \
	}

WRAP(cpg_model_initialize, (cpg_handle_t *h, cpg_model_t m, cpg_model_data_t *d, void *c), (h, m, d, c))
WRAP(cpg_local_get, (cpg_handle_t h, unsigned int *id), (h, id))
WRAP(cpg_fd_get, (cpg_handle_t h, int *fd), (h, fd))
WRAP(cpg_join, (cpg_handle_t h, const struct cpg_name *g), (h, g))
WRAP(cpg_leave, (cpg_handle_t h, const struct cpg_name *g), (h, g))
WRAP(cpg_finalize, (cpg_handle_t h), (h))
WRAP(cpg_dispatch, (cpg_handle_t h, cs_dispatch_flags_t f), (h, f))
WRAP(cpg_mcast_joined, (cpg_handle_t h, cpg_guarantee_t g, const struct iovec *v, unsigned int n), (h, g, v, n))
WRAP(quorum_model_initialize, (quorum_handle_t *h, quorum_model_t m, quorum_model_data_t *d, uint32_t *t, void *c), (h, m, d, t, c))
WRAP(quorum_fd_get, (quorum_handle_t h, int *fd), (h, fd))
WRAP(quorum_trackstart, (quorum_handle_t h, unsigned int f), (h, f))
WRAP(quorum_dispatch, (quorum_handle_t h, cs_dispatch_flags_t f), (h, f))
WRAP(cmap_initialize, (cmap_handle_t *h), (h))
WRAP(cmap_initialize_map, (cmap_handle_t *h, cmap_map_t m), (h, m))
WRAP(cmap_get_string, (cmap_handle_t h, const char *k, char **v), (h, k, v))
WRAP(votequorum_initialize, (votequorum_handle_t *h, votequorum_callbacks_t *c), (h, c))
WRAP(votequorum_getinfo, (votequorum_handle_t h, unsigned int id, struct votequorum_info *i), (h, id, i))
WRAP(votequorum_setexpected, (votequorum_handle_t h, unsigned int n), (h, n))
