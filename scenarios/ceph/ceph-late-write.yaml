# A guest's write is stuck in its host's socket when the daemon dies. A user starts the VM elsewhere, and the write
# arrives just after a start without a fence would have ended. The new guest begins only when the old client is fenced.
name: A late write to Ceph arrives during a take-over
duration: 11s
cluster: { hosts: 3, backend: ceph }
vms:
  - { name: web, on: h2, protected: false }
steps:
  - { at: 0.5s, cutFromCeph: h2, only: osds }
  - { at: 2s, stopDaemon: h2 }
  - { at: 8s, powerOn: web, via: h1 }
  - { at: 8.2s, reconnectToCeph: h2 }
expect:
  - { at: 11s, vm: web, state: writing, on: [h1, h3] }
