// A PKCS#11 library that passes all calls on to SOFTHSM. The first letter of the file FAULT makes
// C_Sign and C_Login hang for ever, or C_Sign be slow or give a wrong signature. The file LOGINS
// gets a byte for each login.

#include <dlfcn.h>
#include <stdio.h>
#include <unistd.h>

typedef unsigned long word;
typedef unsigned char byte;

// The function list of PKCS#11 2.40.
enum { LOGIN = 18, SIGN = 43, FUNCTIONS = 68 };
struct list { byte version[2]; void *function[FUNCTIONS]; };
static struct list *real, own;

static int read_fault(void) {
    FILE *file = fopen(FAULT, "r");
    int fault = file ? fgetc(file) : EOF;
    if (file) fclose(file);
    return fault;
}

static word sign(word session, byte *data, word size, byte *signature, word *signature_size) {
    int fault = signature ? read_fault() : EOF;
    while (fault == 'h') pause();
    if (fault == 's') usleep(300000);
    word (*next)(word, byte *, word, byte *, word *) = real->function[SIGN];
    word result = next(session, data, size, signature, signature_size);
    if (fault == 'w') signature[0] ^= 1;
    return result;
}

static word log_in(word session, word user, byte *pin, word size) {
    int fault = read_fault();
    while (fault == 'h') pause();
    FILE *file = fopen(LOGINS, "a");
    fputc('.', file);
    fclose(file);
    word (*next)(word, word, byte *, word) = real->function[LOGIN];
    return next(session, user, pin, size);
}

word C_GetFunctionList(struct list **out) {
    word (*next)(struct list **) = dlsym(dlopen(SOFTHSM, RTLD_NOW), "C_GetFunctionList");
    word result = next(&real);
    own = *real;
    own.function[SIGN] = sign;
    own.function[LOGIN] = log_in;
    *out = &own;
    return result;
}
