//! Finds the dynamic symbols of a 64-bit ELF library. See elf(5).

use std::mem::offset_of;

use libc::{Elf64_Ehdr, Elf64_Phdr, Elf64_Shdr, Elf64_Sym};

// The tags of entries in the dynamic section.
const DT_NULL: usize = 0;
const DT_STRTAB: usize = 5;
const DT_SYMTAB: usize = 6;
/// The section index of an undefined symbol.
const SHN_UNDEF: usize = 0;
/// The type of the section that holds the dynamic symbols.
const SHT_DYNSYM: usize = 11;

/// A symbol that a library defines.
pub(crate) struct Symbol<'a> {
    pub(crate) name: &'a [u8],
    /// The offset from the library's base address.
    pub(crate) offset: u64,
}

/// Returns the dynamic symbols that a library defines. Assumes that file offsets equal load
/// offsets.
pub(crate) fn dynamic_symbols(library: &[u8]) -> Vec<Symbol<'_>> {
    if library.is_empty() {
        return Vec::new();
    }
    Elf(library).dynamic_symbols().unwrap_or_default()
}

/// Returns the offset of the dynamic symbol `name` from the base address of `file`.
///
/// Unlike [`dynamic_symbols`], this needs section headers, but works with any linker's layout.
pub(crate) fn find_dynamic_symbol(file: &[u8], name: &str) -> Option<u64> {
    let elf = Elf(file);
    let first_segment = elf.program_header(libc::PT_LOAD)?;
    let base = elf.read::<8>(first_segment + offset_of!(Elf64_Phdr, p_vaddr));

    let sections = elf.sections();
    let table = sections.iter().find(|section| section.kind == SHT_DYNSYM)?;
    let strings = sections.get(table.link)?.offset;

    let entries = (table.offset..table.offset + table.size).step_by(size_of::<Elf64_Sym>());
    let symbol = entries
        .filter_map(|entry| elf.symbol(entry, strings, base))
        .find(|symbol| symbol.name == name.as_bytes())?;
    Some(symbol.offset)
}

/// Selected fields of a section header.
struct Section {
    kind: usize,
    /// The position of the section in the file.
    offset: usize,
    size: usize,
    /// For a symbol table, the index of the section with its strings.
    link: usize,
}

struct Elf<'a>(&'a [u8]);

impl<'a> Elf<'a> {
    fn dynamic_symbols(&self) -> Option<Vec<Symbol<'a>>> {
        let first_segment = self.program_header(libc::PT_LOAD)?;
        let base = self.read::<8>(first_segment + offset_of!(Elf64_Phdr, p_vaddr));
        let strings = self.dynamic_entry(DT_STRTAB)? - base;
        let table = self.dynamic_entry(DT_SYMTAB)? - base;

        // The table's length is not recorded, but the string table directly follows it.
        let entries = (table..strings).step_by(size_of::<Elf64_Sym>());
        let symbols = entries.filter_map(|entry| self.symbol(entry, strings, base));
        Some(symbols.collect())
    }

    /// Reads the symbol at the offset `entry`, unless it is undefined. `strings` is the offset of
    /// the string table, and `base` the address at which the file asks to be loaded.
    fn symbol(&self, entry: usize, strings: usize, base: usize) -> Option<Symbol<'a>> {
        if self.read::<2>(entry + offset_of!(Elf64_Sym, st_shndx)) == SHN_UNDEF {
            return None;
        }
        let name_offset = self.read::<4>(entry + offset_of!(Elf64_Sym, st_name));
        let address = self.read::<8>(entry + offset_of!(Elf64_Sym, st_value));
        Some(Symbol {
            name: self.c_string(strings + name_offset),
            offset: address.checked_sub(base)? as u64,
        })
    }

    fn sections(&self) -> Vec<Section> {
        let first = self.read::<8>(offset_of!(Elf64_Ehdr, e_shoff));
        let count = self.read::<2>(offset_of!(Elf64_Ehdr, e_shnum));
        (0..count)
            .map(|index| first + index * size_of::<Elf64_Shdr>())
            .map(|header| Section {
                kind: self.read::<4>(header + offset_of!(Elf64_Shdr, sh_type)),
                offset: self.read::<8>(header + offset_of!(Elf64_Shdr, sh_offset)),
                size: self.read::<8>(header + offset_of!(Elf64_Shdr, sh_size)),
                link: self.read::<4>(header + offset_of!(Elf64_Shdr, sh_link)),
            })
            .collect()
    }

    /// Returns the offset of the first program header of a `PT_*` type.
    fn program_header(&self, kind: u32) -> Option<usize> {
        let first = self.read::<8>(offset_of!(Elf64_Ehdr, e_phoff));
        let count = self.read::<2>(offset_of!(Elf64_Ehdr, e_phnum));
        (0..count)
            .map(|index| first + index * size_of::<Elf64_Phdr>())
            .find(|header| self.read::<4>(header + offset_of!(Elf64_Phdr, p_type)) == kind as usize)
    }

    /// Returns the value for a `DT_*` tag. The dynamic section holds pairs of a tag and a value.
    fn dynamic_entry(&self, tag: usize) -> Option<usize> {
        let header = self.program_header(libc::PT_DYNAMIC)?;
        let section = self.read::<8>(header + offset_of!(Elf64_Phdr, p_offset));
        let entry = (section..)
            .step_by(16)
            .take_while(|&entry| self.read::<8>(entry) != DT_NULL)
            .find(|&entry| self.read::<8>(entry) == tag)?;
        Some(self.read::<8>(entry + 8))
    }

    /// Reads a little-endian integer of `N` bytes. Returns 0 beyond the end of the file.
    fn read<const N: usize>(&self, offset: usize) -> usize {
        let mut word = [0; 8];
        if let Some(bytes) = self.0.get(offset..offset + N) {
            word[..N].copy_from_slice(bytes);
        }
        usize::from_le_bytes(word)
    }

    fn c_string(&self, offset: usize) -> &'a [u8] {
        let rest = self.0.get(offset..).unwrap_or_default();
        rest.split(|&byte| byte == 0).next().unwrap_or_default()
    }
}
