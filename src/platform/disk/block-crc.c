// The CRC-32 (as in zlib) of each 4 KiB block of a buffer, by carry-less multiplication: Gopal et al., "Fast CRC
// Computation for Generic Polynomials Using PCLMULQDQ Instruction", Intel, 2009. Node's zlib uses tables, which takes
// several times as long. It has no state and needs no C library. block-crc.ts loads it, and does without it if need be.

#include <stddef.h>
#include <stdint.h>

#if defined(__x86_64__)
#include <cpuid.h>
#include <wmmintrin.h>

#define BLOCK_BYTES 4096
#define WITH_CLMUL __attribute__((target("pclmul")))

int is_supported(void) {
    unsigned eax, ebx, ecx, edx;
    return __get_cpuid(1, &eax, &ebx, &ecx, &edx) && (ecx & bit_PCLMUL) != 0;
}

// Moves a remainder forward by the distance that `factors` stands for, and adds the data there.
WITH_CLMUL static inline __m128i fold(__m128i remainder, __m128i factors, __m128i data) {
    __m128i low = _mm_clmulepi64_si128(remainder, factors, 0x00);
    __m128i high = _mm_clmulepi64_si128(remainder, factors, 0x11);
    return _mm_xor_si128(_mm_xor_si128(low, high), data);
}

WITH_CLMUL static uint32_t crc_of_block(const __m128i_u *at) {
    // Powers of x modulo the polynomial, bit-reflected.
    const __m128i by_512_bits = _mm_set_epi64x(0x01c6e41596, 0x0154442bd4);
    const __m128i by_128_bits = _mm_set_epi64x(0x00ccaa009e, 0x01751997d0);
    const __m128i by_64_bits = _mm_set_epi64x(0, 0x0163cd6124);
    const __m128i barrett = _mm_set_epi64x(0x01f7011641, 0x01db710641);
    const __m128i low_word = _mm_set_epi32(0, 0, 0, -1);

    // Four independent remainders hide the latency of the multiplication.
    __m128i a = _mm_xor_si128(at[0], low_word), b = at[1], c = at[2], d = at[3];
    for (size_t next = 4; next < BLOCK_BYTES / sizeof *at; next += 4) {
        a = fold(a, by_512_bits, at[next]);
        b = fold(b, by_512_bits, at[next + 1]);
        c = fold(c, by_512_bits, at[next + 2]);
        d = fold(d, by_512_bits, at[next + 3]);
    }
    a = fold(fold(fold(a, by_128_bits, b), by_128_bits, c), by_128_bits, d);

    // From 128 bits to 96, to 64, and to 32.
    a = _mm_xor_si128(_mm_clmulepi64_si128(a, by_128_bits, 0x10), _mm_srli_si128(a, 8));
    b = _mm_clmulepi64_si128(_mm_and_si128(a, low_word), by_64_bits, 0x00);
    a = _mm_xor_si128(b, _mm_srli_si128(a, 4));
    b = _mm_clmulepi64_si128(_mm_and_si128(a, low_word), barrett, 0x10);
    b = _mm_clmulepi64_si128(_mm_and_si128(b, low_word), barrett, 0x00);
    return ~(uint32_t)_mm_cvtsi128_si32(_mm_srli_si128(_mm_xor_si128(a, b), 4));
}

void crc32_blocks(const uint8_t *bytes, uint32_t *sums, uint32_t count) {
    for (size_t block = 0; block < count; block++) {
        sums[block] = crc_of_block((const __m128i_u *)(bytes + block * BLOCK_BYTES));
    }
}
#else
int is_supported(void) { return 0; }
#endif
