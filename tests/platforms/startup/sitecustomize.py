"""Makes Wine allocate above 4 GiB, as Windows does. Below it, a pointer survives a cast to `long`."""

import ctypes
from ctypes import c_size_t, c_uint32, c_void_p

LOW = 1 << 32
RESERVE, RELEASE, NO_ACCESS = 0x2000, 0x8000, 1


def exhaust_low_addresses():
    kernel, library = ctypes.WinDLL("kernel32"), ctypes.CDLL("msvcrt")
    kernel.VirtualAlloc.argtypes = [c_void_p, c_size_t, c_uint32, c_uint32]
    kernel.VirtualFree.argtypes = [c_void_p, c_size_t, c_uint32]
    kernel.VirtualAlloc.restype = library.malloc.restype = c_void_p
    for bits in range(30, 15, -1):
        while (address := kernel.VirtualAlloc(None, 1 << bits, RESERVE, NO_ACCESS)) < LOW:
            pass
        kernel.VirtualFree(address, 0, RELEASE)
    while library.malloc(4096) < LOW:
        pass


exhaust_low_addresses()
