// The init of the benchmark's guest: loads the virtio drivers, then runs fio with the arguments of each line that
// arrives on the console.

#include <fcntl.h>
#include <glob.h>
#include <stdio.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

int main(void) {
    mount("dev", "/dev", "devtmpfs", 0, NULL);
    mount("proc", "/proc", "proc", 0, NULL);
    mount("sys", "/sys", "sysfs", 0, NULL);
    glob_t modules = {0};
    glob("/modules/*.ko", 0, NULL, &modules);
    for (size_t index = 0; index < modules.gl_pathc; index++) {
        syscall(SYS_finit_module, open(modules.gl_pathv[index], O_RDONLY), "", 0);
    }
    char line[1024];
    while (puts("\nREADY") >= 0 && fflush(stdout) == 0 && fgets(line, sizeof line, stdin)) {
        char *words[32] = {"fio"};
        int count = 1;
        for (char *word = strtok(line, " \n"); word && count < 31; word = strtok(NULL, " \n")) {
            words[count++] = word;
        }
        if (fork() == 0) _exit(execv("/fio", words));
        wait(NULL);
    }
    return 1;
}
