// The kernel command line of the built-in test guest. It leaves out what that guest does not use, which saves more than a
// third of the boot time under emulation.

/** Tracing, BPF, module signatures and self-tests. The kernel ignores a name that it does not have. */
const skippedInitcalls = [
  ...['ftrace_check_for_weak_functions', 'trace_eval_init', 'tracer_init_tracefs'],
  ...['init_kprobe_trace', 'slab_sysfs_init'],
  // The first of these to run would parse the kernel's type information.
  ...['cubictcp_register', 'btf_module_init', 'kfunc_init', 'bpf_rstat_kfunc_init'],
  ...['bpf_key_sig_kfuncs_init', 'bpf_prog_test_run_init', 'bpf_tcp_ca_kfunc_init'],
  ...['load_system_certificate_list', 'init_encrypted', 'init_ima'],
  ...['crypto_kdf108_init', 'blake2s_mod_init'],
];

export const testKernelLine: string = [
  'console=ttyS0 quiet panic=-1 nokaslr no_timer_check mitigations=off nopti random.trust_cpu=on audit=0',
  'cryptomgr.notests init_on_alloc=0 lsm=capability noreplace-smp',
  // If memory can be added, the kernel would take up to a third of 96 MiB for bounce buffers.
  'swiotlb=512',
  `initcall_blacklist=${skippedInitcalls.join(',')}`,
].join(' ');
