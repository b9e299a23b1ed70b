// SPDX-License-Identifier: Apache-2.0
//
// The API server of Kubernetes, unchanged. Its repository has no module that builds it alone.

package main

import (
	"os"

	"k8s.io/component-base/cli"
	"k8s.io/kubernetes/cmd/kube-apiserver/app"
)

func main() { os.Exit(cli.Run(app.NewAPIServerCommand())) }
