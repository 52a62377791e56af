module quorate

go 1.19
