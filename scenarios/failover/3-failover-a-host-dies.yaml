# The basic failover (patent, section 3, first two flow charts). A host dies with four VMs.
#
# Expected: the master detects the failure, finds the VMs protected and accessible, places them, and starts each at the
# first attempt.
name: A host dies
duration: 60s
cluster: { hosts: 3, networks: shared }
vms: [{ name: v, count: 4, on: h1 }]
steps: [{ at: 20s, crash: h1 }]
expect:
  - { at: 40s, vm: "v-*", state: writing, on: [h2, h3] }
  - { at: 40s, protected: "v-*" }
  - { at: 40s, masters: [[h2, h3]] }
  - { vm: "v-*", restartedWithin: 8s }
  - { counter: restartAttempts, min: 4, max: 4 }
  - { counter: restartAttemptsFailed, max: 0 }
