name: Set up proa
description: Install proa and start a Kubernetes-compatible cluster that lasts for the rest of the job
branding: {icon: anchor, color: blue}
inputs:
  version:
    description: The release to install, such as v0.1.0, or "latest". The default is the action's own tag if that is a release, and otherwise the latest release.
  kubernetes-version:
    description: The Kubernetes version whose API the cluster serves, such as "1.34". The default is the latest one.
  args:
    description: Flags for `proa up`, separated by whitespace.
  base-url:
    description: A mirror of the releases.
outputs:
  kubeconfig:
    description: The path of the cluster's kubeconfig, which is also exported as KUBECONFIG.
    value: ${{ steps.up.outputs.kubeconfig }}
runs:
  using: composite
  steps:
    - id: up
      shell: bash
      run: '"$GITHUB_ACTION_PATH/packaging/action.sh"'
      env:
        ACTION_REF: ${{ github.action_ref }}
        INPUT_VERSION: ${{ inputs.version }}
        INPUT_KUBERNETES_VERSION: ${{ inputs.kubernetes-version }}
        INPUT_ARGS: ${{ inputs.args }}
        INPUT_BASE_URL: ${{ inputs.base-url }}
