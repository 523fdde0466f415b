//! The memory allocator of `tributary`, which runs every role.
//!
//! A program has one global allocator, but the roles need different ones: nodes need glibc's with
//! huge pages, and the router and the load generator are faster with mimalloc
//! (docs/internals/profiling.md). So the program's arguments decide, before `main` and for good.

use std::alloc::{GlobalAlloc, Layout, System};
use std::ffi::{c_int, c_long};
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};

use mimalloc::MiMalloc;

/// Arguments, or names of the program, that stand for a role with mimalloc. If such a word means
/// something else, the program works all the same.
const MIMALLOC_ROLES: [&str; 4] = ["router", "loadtest", "gateway", "api"];

/// How often mimalloc returns free memory to the system. The buffers of the next batches must then
/// be mapped and zeroed again, which its default would cause every second.
const PURGE_DELAY_MS: c_long = 10_000;
/// The number of `mi_option_purge_delay` in `mimalloc.h`.
const PURGE_DELAY_OPTION: c_int = 15;

unsafe extern "C" {
    fn mi_option_set_default(option: c_int, value: c_long);
}

/// Set before `main`. Memory must return to the allocator that it came from, so this never changes
/// while there is any.
static IS_MIMALLOC: AtomicBool = AtomicBool::new(false);

/// Runs before the program has allocated memory. The list of arguments is freed when the first
/// statement ends, so the system's allocator gets back all that it gave.
#[ctor::ctor(unsafe)]
fn choose_allocator() {
    let is_mimalloc = std::env::args_os().any(|argument| {
        let name = Path::new(&argument).file_name();
        name.is_some_and(|name| MIMALLOC_ROLES.iter().any(|role| name == *role))
    });
    IS_MIMALLOC.store(is_mimalloc, Ordering::Relaxed);
    // SAFETY: it only stores a number, and no other thread runs yet.
    unsafe { mi_option_set_default(PURGE_DELAY_OPTION, PURGE_DELAY_MS) };
}

/// Whether this process uses mimalloc.
#[inline]
#[must_use]
pub fn is_mimalloc() -> bool {
    IS_MIMALLOC.load(Ordering::Relaxed)
}

/// To be the `#[global_allocator]` of a program.
#[derive(Debug)]
pub struct Allocator;

// SAFETY: both allocators keep the contract of `GlobalAlloc`, and a process uses only one of them.
unsafe impl GlobalAlloc for Allocator {
    #[inline]
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        if is_mimalloc() {
            // SAFETY: the caller keeps the same contract.
            unsafe { MiMalloc.alloc(layout) }
        } else {
            // SAFETY: the caller keeps the same contract.
            unsafe { System.alloc(layout) }
        }
    }

    #[inline]
    unsafe fn alloc_zeroed(&self, layout: Layout) -> *mut u8 {
        if is_mimalloc() {
            // SAFETY: the caller keeps the same contract.
            unsafe { MiMalloc.alloc_zeroed(layout) }
        } else {
            // SAFETY: the caller keeps the same contract.
            unsafe { System.alloc_zeroed(layout) }
        }
    }

    #[inline]
    unsafe fn dealloc(&self, memory: *mut u8, layout: Layout) {
        if is_mimalloc() {
            // SAFETY: the caller keeps the same contract.
            unsafe { MiMalloc.dealloc(memory, layout) }
        } else {
            // SAFETY: the caller keeps the same contract.
            unsafe { System.dealloc(memory, layout) }
        }
    }

    #[inline]
    unsafe fn realloc(&self, memory: *mut u8, layout: Layout, new_size: usize) -> *mut u8 {
        if is_mimalloc() {
            // SAFETY: the caller keeps the same contract.
            unsafe { MiMalloc.realloc(memory, layout, new_size) }
        } else {
            // SAFETY: the caller keeps the same contract.
            unsafe { System.realloc(memory, layout, new_size) }
        }
    }
}
