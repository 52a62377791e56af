module course.test

go 1.18
