# A boot sector that shows a late write of its predecessor. Linux would take many minutes to boot under two emulators.
#
# The disk is a row of 4 KiB pages. Page 1 counts the boots. The guest of boot N writes N once to page N, and then N and a
# counter to page N + 1, for ever. So it overwrites the page that its predecessor was writing, and leaves it alone.
	.code16
	.set base, 0x7c00
	.set boot, 0x8000
	.set counter, 0x8004
start:
	xor %ax, %ax
	mov %ax, %ds
	sti
	mov $1, %bx
	mov $0x42, %ah
	call transfer
	incl boot
	call write
	mov boot, %bx
	call write
	inc %bx
again:
	incl counter
	call write
	mov $9, %cx
sleep:
	hlt
	loop sleep
	jmp again

write:
	mov $0x43, %ah
# %ah is the BIOS's function, and %bx the page.
transfer:
	pusha
	shl $3, %bx
	mov %bx, sector - start + base
	movw $8, count - start + base
	mov $request - start + base, %si
	mov $0x80, %dl
	xor %al, %al
	int $0x13
	popa
	jc transfer
	ret

request:
	.word 16
count:
	.word 8, boot, 0
sector:
	.quad 0

	.org 510
	.word 0xaa55
