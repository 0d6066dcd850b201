/* The two parts of k3s in the daemon, for the API's handlers of k3s. Others use k3s.h. */
#ifndef COVEY_K3S_UV_K3S_H
#define COVEY_K3S_UV_K3S_H

#include "agent/k3s/install/uv_k3s_runner.h"
#include "agent/k3s/k3s.h"
#include "agent/k3s/uv_kube_runner.h"

struct k3s {
    struct k3s_runner runner; /* installs and runs k3s */
    struct kube_runner kube;  /* applies manifests to it */
};

#endif
