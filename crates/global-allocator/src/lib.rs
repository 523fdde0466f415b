//! Layer 5: installs [`Allocator`] in the program that links this crate.
//!
//! Every allocation calls functions that are compiled beside this declaration. It therefore needs an
//! optimized crate, which the command line is not.

use tributary_allocator::Allocator;

#[global_allocator]
static ALLOCATOR: Allocator = Allocator;
