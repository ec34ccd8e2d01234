# The smallest cluster: two hosts with data and a witness that only votes. h1 dies and returns with stale replicas.
# After their resync, h2 dies.
#
# Expected: the witness's vote makes the majority; it never becomes master or runs a VM. h1 serves its replicas only
# after they are in sync.
name: Two hosts and a witness
duration: 110s
cluster:
  hosts:
    - { name: h1 }
    - { name: h2 }
    - { name: w, kind: witness }
vms: [{ name: web, count: 2, on: h1 }]
steps:
  - { at: 10s, crash: h1 }
  - { at: 30s, boot: h1 }
  - { at: 70s, crash: h2 }
expect:
  - { at: 9s, masters: [[h1, h2, w]] }
  - { at: 29s, vm: "web-*", state: writing, on: [h2] }
  - { at: 29s, masters: [[h2]] }
  - { at: 29s, protected: "web-*" }
  - { at: 69s, masters: [[h1, h2]] }
  - { at: 100s, vm: "web-*", state: writing, on: [h1] }
  - { at: 100s, masters: [[h1]] }
  - { at: 100s, protected: "web-*" }
  - { vm: "web-*", restartedWithin: 8s }
  - { counter: restartAttempts, min: 4, max: 4 }
  - { counter: restartAttemptsFailed, max: 0 }
